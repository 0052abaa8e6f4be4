#pragma once

namespace lakestream {

/// Declares that standard output is JSON. Output then writes as \uXXXX what Printable would escape, which keeps the
/// value, and bytes that are not UTF-8 as U+FFFD. DumpJson cannot do that, because it also produces stored bytes.
void DeclareJsonOutput();

}  // namespace lakestream
