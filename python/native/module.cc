#include "pending.h"
#include "session.h"

// lakestream._native, which only the package uses. lakestream/_native.pyi declares it.
NB_MODULE(_native, module) {
  using namespace lakestream::python;
  nb::set_leak_warnings(false);  // objects that daemon threads hold at exit are no defect
  PackageTypes::Load();
  RegisterExceptions();
  BindPending(module);
  BindCatalog(module);
  BindAppend(module);
  BindReads(module);
  module.attr("version") = LAKESTREAM_VERSION;
}
