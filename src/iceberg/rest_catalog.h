#pragma once

#include <memory>
#include <string>

#include "iceberg/catalog.h"
#include "iceberg/rest_client.h"
#include "iceberg/table_files.h"

namespace lakestream::iceberg {

/// The table `name` of the client's namespace, or `retired_name` after Retire. It is created in `files`, unless the
/// catalog chooses another location; `files` identifies it even then (ADR 59).
std::unique_ptr<Catalog> MakeRestCatalog(std::shared_ptr<RestClient> client, std::string name, TableFiles files,
                                         std::string retired_name = "");

}  // namespace lakestream::iceberg
