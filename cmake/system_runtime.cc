// Two functions that libstdc++ gained after release 12. The archive's versions would bring second copies of the
// standard streams and of the terminate handler into the process.
#include <cxxabi.h>

#include <exception>
#include <ios>

namespace lakestream {

// <iostream> refers to this symbol in order to require a runtime that initializes the streams by itself.
void RequireStreams() asm("_ZSt21ios_base_library_initv");
void RequireStreams() {}
[[gnu::init_priority(101)]] const std::ios_base::Init kStreams;

// Called when an exception leaves a noexcept function.
[[noreturn]] void Terminate(void* exception) noexcept asm("__cxa_call_terminate");
void Terminate(void* exception) noexcept {
  if (exception != nullptr) abi::__cxa_begin_catch(exception);
  std::terminate();
}

}  // namespace lakestream
