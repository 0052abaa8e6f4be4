#pragma once

#include <memory>
#include <string>

#include "base/mutex.h"
#include "iceberg/catalog.h"
#include "iceberg/table_files.h"
#include "objstore/s3/http_client.h"

namespace lakestream::iceberg {

/// A namespace in a REST catalog. It holds no secret.
struct CatalogAddress {
  std::string uri;  ///< Without "/v1". Empty if there is no catalog.
  std::string warehouse;
  std::string ns = "default";  ///< Levels are separated by dots.

  friend auto operator<=>(const CatalogAddress&, const CatalogAddress&) = default;
};

/// Errors: invalid_argument, with a message that starts with "must".
Status CheckCatalogUri(std::string_view uri);

/// The connection to a REST catalog. It authenticates as the variables LAKESTREAM_CATALOG_* say
/// (docs/reference/tables.md). Thread-safe.
class RestClient {
 public:
  /// Makes no request.
  static Result<std::shared_ptr<RestClient>> Create(CatalogAddress address);
  RestClient(CatalogAddress address, std::unique_ptr<s3::HttpClient> http)
      : address_(std::move(address)), http_(std::move(http)) {}

  const CatalogAddress& address() const { return address_; }

  /// `path` follows the catalog's prefix. A null `body` is not sent.
  /// Errors: not_found, already_exists (409), permission_denied, invalid_argument; unavailable for a GET and otherwise
  /// indeterminate, if the response is lost or the server fails.
  Task<Result<JsonValue>> Call(Runtime& runtime, OpContext context, std::string method, std::string path,
                               JsonValue body);

 private:
  struct Session {
    std::string token;
    std::string base_url;
  };

  Task<Result<Session>> OpenSession(Runtime& runtime, OpContext context);
  Task<Result<JsonValue>> Send(Runtime& runtime, OpContext context, s3::HttpRequest request, std::string token);
  Session session();
  void set_session(Session session);

  const CatalogAddress address_;
  const std::unique_ptr<s3::HttpClient> http_;
  Mutex mutex_;
  Session session_ LS_GUARDED_BY(mutex_);
};

/// The table `name` of the client's namespace. It is created in `files`, and must stay there.
std::unique_ptr<Catalog> MakeRestCatalog(std::shared_ptr<RestClient> client, std::string name, TableFiles files);

}  // namespace lakestream::iceberg
