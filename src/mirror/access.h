#pragma once

#include <set>
#include <string>
#include <vector>

#include "mirror/client.h"
#include "server/quotas/quota_table.h"
#include "server/security/acl.h"

namespace lakestream::mirror {

/// Who may do what at the source, and how fast.
struct SourceAccess {
  server::AclSet acls;
  server::QuotaTable quotas;
  std::set<std::string> scram_users;
  /// One sentence for each thing that cannot be copied, or would have another effect here.
  std::vector<std::string> warnings;
};

/// Changes nothing at the source. Errors: precondition_failed for a denial that cannot be stored here, since the other
/// ACLs would grant too much without it; permission_denied; unavailable.
Task<Result<SourceAccess>> ReadAccess(Client& source, OpContext context);

}  // namespace lakestream::mirror
