#include "format/pack.h"

#include "fuzz/fuzz_target.h"

// The input is a pack, and also a location.

namespace lakestream {

void FuzzOne(ByteSpan input) {
  if (const std::optional<PackMember> member = PackMember::Parse(AsText(input));
      FuzzAnswer("location", member.has_value())) {
    LS_INVARIANT(ObjectOfLocation(member->Location()) == member->pack, "a member's location names its pack");
  }
  const PackContents contents = DecodePack("o.pack", Buffer::CopyOf(input));
  FuzzAnswer("pack", contents.damage, {StatusCode::kCorrupt}, {"object=o.pack"});
  for (const PackContents::Member& found : contents.members) {
    const std::optional<PackMember> member = PackMember::Parse(found.location);
    LS_INVARIANT(member && member->end() <= input.size(), "a member lies in its pack");
    const Buffer frame = FramePackMember(BufferChain(found.bytes));
    LS_INVARIANT(frame.text() == AsText(input).substr(member->frame_offset(), frame.size()), "a member has one frame");
  }
}

}  // namespace lakestream
