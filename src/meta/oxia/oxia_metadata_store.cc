#include "meta/oxia/oxia_metadata_store.h"

namespace lakestream {

Task<Result<std::unique_ptr<MetadataStore>>> OpenOxiaMetadataStore(Runtime&, OpContext, OxiaOptions) {
  co_return Unimplemented("this build has no Oxia client");
}

}  // namespace lakestream
