#pragma once

#include <map>
#include <string>
#include <vector>

#include "lakestream/status.h"

// --kafka-env: what the start scripts of Apache's, Confluent's and Bitnami's Kafka images make of their variables.
// These functions block.

namespace lakestream {

/// The process's variables that are not empty.
std::map<std::string, std::string> ProcessVariables();

/// Whether $LAKESTREAM_KAFKA_ENV is true. Errors: invalid_argument.
Result<bool> KafkaEnvVariable();

struct KafkaImage {
  std::map<std::string, std::string> variables;
  /// From the variables, and from a server.properties that is mounted where an image looks for one. Unknown names are
  /// left out, because Kafka ignores them.
  std::map<std::string, std::string> settings;
  /// Bitnami's own variables are present. Files for the other images often have one by mistake.
  bool bitnami = false;
  std::vector<std::string> notes;
  Status refusals;  ///< invalid_argument
};

KafkaImage ReadKafkaImage(std::map<std::string, std::string> variables);

/// Adds what the images derive, such as the listeners, to the settings from all sources. Adds notes and refusals.
void CompleteImageSettings(KafkaImage& image, std::map<std::string, std::string>& settings);

/// The mount points of this process.
std::vector<std::string> MountPoints();

/// The deployment if none is named: the folder `lakestream` in the image's log directory.
std::string ImageDeployment(const KafkaImage& image, const std::vector<std::string>& mounts);

/// Adds the reasons not to use that folder to the image's refusals, and a note if it is on no volume.
void CheckImageDeployment(KafkaImage& image, const std::vector<std::string>& mounts);

}  // namespace lakestream
