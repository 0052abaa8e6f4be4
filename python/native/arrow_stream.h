#pragma once

#include "interop.h"
#include "scan.h"

namespace lakestream::python {

/// The capsule that `__arrow_c_stream__` returns. Its consumer may read it on any thread, with or without the GIL.
/// `main_thread` identifies the thread that handles signals.
nb::object ArrowStreamCapsule(const Local<Scan>& scan, unsigned long main_thread);

}  // namespace lakestream::python
