#pragma once

#include <memory>
#include <string>

#include "base/try.h"
#include "runtime/random.h"
#include "runtime/scratch.h"

namespace lakestream::sim {

/// Scratch space that can be missing, fill up and fail.
class FaultyScratchSpace final : public ScratchSpace {
 public:
  explicit FaultyScratchSpace(Random& random) : random_(random) {}

  /// Applies to the files that are opened from now on.
  void Set(bool exists, bool faulty) {
    exists_ = exists;
    faulty_ = faulty;
  }

  Task<Result<std::unique_ptr<ScratchFile>>> Open() override {
    if (!exists_) co_return Unavailable("there is no disk");
    LS_CO_ASSIGN(std::unique_ptr<ScratchFile> file, co_await memory_.Open());
    if (faulty_) file = std::make_unique<File>(random_, std::move(file));
    co_return file;
  }

 private:
  class File final : public ScratchFile {
   public:
    File(Random& random, std::unique_ptr<ScratchFile> inner) : random_(random), inner_(std::move(inner)) {}

    Task<Result<std::uint64_t>> Append(BufferChain bytes) override {
      if (random_.Below(20) == 0) co_return ResourceExhausted("the disk is full");
      co_return co_await inner_->Append(std::move(bytes));
    }

    Task<Result<Buffer>> Read(std::uint64_t offset, std::size_t length) override {
      if (random_.Below(20) == 0) co_return Unavailable("the disk has failed");
      co_return co_await inner_->Read(offset, length);
    }

   private:
    Random& random_;
    const std::unique_ptr<ScratchFile> inner_;
  };

  Random& random_;
  MemoryScratchSpace memory_;
  bool exists_ = true;
  bool faulty_ = false;
};

}  // namespace lakestream::sim
