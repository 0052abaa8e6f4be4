"""A pytest plugin for kafka-python's suite.

With a fixed `api_version`, as in that suite, a consumer connects in the background. If it subscribes while its first
Metadata request is in flight, it asks for the topic only at the next periodic refresh, by default five minutes later.
"""

from kafka import KafkaConsumer

KafkaConsumer.DEFAULT_CONFIG["metadata_max_age_ms"] = 250
