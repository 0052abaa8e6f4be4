lakestream_library(log_holds
  SOURCES holds.cc pin_checker.cc pins.cc
  DEPS base codec format meta runtime)

lakestream_test(log_holds
  SOURCES holds_test.cc pins_test.cc
  DEPS log_holds meta_memory runtime_sim)
