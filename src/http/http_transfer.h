#pragma once

#include <curl/curl.h>

#include <array>
#include <chrono>
#include <string>
#include <vector>

#include "http/http_client.h"

namespace lakestream::http {

/// One request on a libcurl easy handle. Used only on HttpClient's thread.
class HttpTransfer {
 public:
  HttpTransfer(HttpRequest request, HttpClient::Callback callback);
  HttpTransfer(const HttpTransfer&) = delete;
  HttpTransfer& operator=(const HttpTransfer&) = delete;
  ~HttpTransfer();

  /// Creates the easy handle.
  CURLcode Prepare(const std::string& ca_bundle);
  /// The host of the URL, or nothing if that is an IPv6 address or invalid. After Prepare.
  const std::string& host() const { return host_; }
  /// Spares the transfer a lookup of its host.
  void UseAddresses(const std::vector<std::string>& addresses);
  /// Whether it has connected to the host itself, and not to a proxy.
  bool ReachedHost() const;
  CURL* handle() const { return easy_; }
  /// Runs the callback. CURLE_ABORTED_BY_CALLBACK stands for cancellation.
  void Finish(CURLcode result);

 private:
  static int OnConnected(void* self, char*, char*, int, int);
  static std::size_t OnRead(char* out, std::size_t, std::size_t capacity, void* self);
  static int OnSeek(void* self, curl_off_t offset, int origin);
  static std::size_t OnHeader(char* data, std::size_t, std::size_t size, void* self);
  static int OnProgress(void* self, curl_off_t, curl_off_t received, curl_off_t, curl_off_t sent);
  static std::size_t OnWrite(char* data, std::size_t, std::size_t size, void* self);

  bool AddHeader(const std::string& line);
  void ParseHost();
  void Rewind();
  Status ErrorOf(CURLcode result) const;

  const HttpRequest request_;
  const HttpClient::Callback callback_;
  CURL* easy_ = nullptr;
  curl_slist* header_list_ = nullptr;
  curl_slist* address_list_ = nullptr;
  std::string host_;
  std::string port_;
  std::array<char, CURL_ERROR_SIZE> error_text_{};
  std::size_t part_ = 0;  // read position in the request body
  std::size_t part_offset_ = 0;
  curl_off_t moved_bytes_ = 0;
  std::chrono::steady_clock::time_point moved_at_ = std::chrono::steady_clock::now();
  bool stalled_ = false;
  HttpResponse response_;
  std::string body_;
};

}  // namespace lakestream::http
