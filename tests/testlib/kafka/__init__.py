"""Kafka requests and clients."""
