apiVersion: v2
name: lakestream
description: A cluster of Kafka-compatible gateways on object storage, with metadata in PostgreSQL or Oxia
type: application
version: 0.7.0
