#pragma once

namespace lakestream {

/// Whether this is built with ASan or TSan, which take many times the time and the memory. g++ and clang tell it in
/// different ways.
#if defined(__has_feature)
inline constexpr bool kSanitized = __has_feature(address_sanitizer) || __has_feature(thread_sanitizer);
#elif defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
inline constexpr bool kSanitized = true;
#else
inline constexpr bool kSanitized = false;
#endif

}  // namespace lakestream
