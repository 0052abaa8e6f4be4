#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lakestream/task.h"
#include "server/core/request_context.h"

namespace lakestream::server {

using HttpFields = std::vector<std::pair<std::string, std::string>>;

struct HttpRequest {
  std::string method;
  std::vector<std::string> segments;  ///< of the path, decoded; none for "/"
  std::vector<std::string> captures;  ///< the segments that the route's {} matched
  HttpFields query;                   ///< decoded
  HttpFields headers;                 ///< with lower-case names
  std::string body;

  std::optional<std::string> Query(std::string_view name) const;
  /// `name` is in lower case.
  std::optional<std::string> Header(std::string_view name) const;
  /// Sets `segments` and `query`. False if the target is not a path, or has a bad escape.
  bool SetTarget(std::string_view target);
};

struct HttpResponse {
  int status = 200;
  std::string content_type = {};
  std::string body = {};
  HttpFields headers = {};
};

/// A JSON body with `error_code` and `message`. Requires: the message needs no escaping.
HttpResponse HttpError(int status, std::string_view message);

/// Finds the handler of a request. Thread safety: Add before the first request; Handle on any thread.
class HttpRouter {
 public:
  /// Runs on the event loop. The context is that of Kafka's handlers, with a deadline.
  using Handler = std::function<Task<HttpResponse>(RequestContext&, HttpRequest)>;

  /// In `pattern`, {} matches one segment. The first matching route wins, and a GET route also serves HEAD.
  /// The handler is kept until the router is destroyed, so it may be a capturing lambda.
  void Add(std::string method, std::string_view pattern, Handler handler);
  /// Sends a browser that opens "/" there. Other clients get the route of that path.
  void SetHomePage(std::string path) { home_page_ = std::move(path); }
  Task<HttpResponse> Handle(RequestContext& context, HttpRequest request) const;

 private:
  struct Route {
    std::string method;
    std::vector<std::string> segments;
    Handler handler;
  };

  std::vector<Route> routes_;
  std::string home_page_;
};

}  // namespace lakestream::server
