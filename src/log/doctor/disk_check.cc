#include "log/doctor/disk_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "log/deployment/store_directories.h"
#include "log/space/reserve.h"

namespace lakestream {

Task<void> CheckDiskSpace(Runtime& runtime, MetadataStore& meta, DeploymentUrls urls, OpContext context,
                          Checklist& list) {
  auto read = [directories = DirectoriesOf(urls)] { return ReadVolumes(directories); };
  Task<std::vector<Volume>> reading = RunBlocking(runtime, std::move(read));
  std::vector<Volume> volumes = co_await reading;
  if (volumes.empty()) co_return;
  const Backlog backlog = co_await MeasureBacklog(meta, std::move(context));
  const auto room_on = [&backlog](const Volume& volume) { return RoomBeyond(volume, ReserveOf(volume, backlog)); };
  std::ranges::stable_partition(volumes, [&](const Volume& volume) { return !FitsABatch(room_on(volume)); });
  for (const Volume& volume : volumes) {
    const Room room = room_on(volume);
    // A large object is refused before the room is used up.
    const Room margin = FloorOf(volume);
    if (FitsABatch(room) && room.bytes > margin.bytes && room.inodes > margin.inodes) continue;
    const Room reserve = ReserveOf(volume, backlog);
    const std::string left =
        room.inodes > margin.inodes
            ? fmt::format("{} MiB free, and appends stop at {}", volume.free_bytes >> 20, reserve.bytes >> 20)
            : fmt::format("{} inodes free, and appends stop at {}", volume.free_inodes, reserve.inodes);
    co_return list.Add("disk", FitsABatch(room) ? Health::kWarning : Health::kFailed,
                       fmt::format("the volume of {} has {}", volume.directory, left),
                       "add space, or delete topics or records; \"lakestream cost\" shows what takes the space and "
                       "when it will be freed");
  }
  const Volume& fullest =
      *std::ranges::min_element(volumes, std::less(), [&](const Volume& volume) { return room_on(volume).bytes; });
  if (meta.capabilities().staging && room_on(fullest).bytes < kMinRoomToStage) {
    list.Add("staging_room", Health::kWarning,
             fmt::format("the volume of {} has too little room for staging, so appends are slower", fullest.directory),
             "free at least 128 MiB beyond the reserve, but delete no file of the deployment by hand");
  }
  list.Add("disk", Health::kOk, fmt::format("{} MiB are free beyond the reserve", room_on(fullest).bytes >> 20));
}

}  // namespace lakestream
