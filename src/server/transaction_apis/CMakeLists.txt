lakestream_library(server_transaction_apis
  SOURCES end_guard.cc listing_apis.cc transaction_apis.cc
  DEPS server_groups server_produce server_transactions)
