#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "api/appender.h"
#include "api/handle.h"
#include "lakestream/log.h"
#include "lakestream/log_storage.h"
#include "lakestream/stream.h"
#include "lakestream/stream_io.h"

// The shared state behind the public handles, and how each is opened.

namespace lakestream::api {

struct StorageHandle {
  Handle handle;
  std::shared_ptr<Appender> appender;
};

struct LogHandle {
  Handle handle;
  LogId id;
  Binding binding;
  std::shared_ptr<Appender> appender;
};

struct WriterHandle {
  Handle handle;
  StreamLayout layout;
  Binding binding;
  std::shared_ptr<Appender> appender;
};

struct ReaderHandle {
  Handle handle;
  StreamLayout layout;
};

LogStorage MakeLogStorage(const Handle& parent);
Log MakeLog(const Handle& catalog, LogId id, Binding binding, WriteOptions options, std::function<bool()> is_owner);
StreamWriter MakeStreamWriter(const Handle& catalog, const StreamLayout& layout, Binding binding, WriteOptions options);
StreamReader MakeStreamReader(const Handle& catalog, const StreamLayout& layout);

}  // namespace lakestream::api
