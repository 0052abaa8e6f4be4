#include "cli/settings/kafka_image.h"

#include <gtest/gtest.h>

namespace lakestream {
namespace {

using Variables = std::map<std::string, std::string>;

Variables SettingsOfImage(const Variables& variables, const Variables& overrides = {}) {
  KafkaImage image = ReadKafkaImage(variables);
  Variables settings = overrides;
  settings.insert(image.settings.begin(), image.settings.end());
  CompleteImageSettings(image, settings);
  return settings;
}

TEST(KafkaImages, TheDeploymentIsWhereTheVolumeIs) {
  const KafkaImage confluent = ReadKafkaImage({{"KAFKA_BROKER_ID", "1"}});
  const KafkaImage bitnami = ReadKafkaImage({{"KAFKA_CFG_NODE_ID", "1"}});
  EXPECT_EQ(ImageDeployment(confluent, {"/", "/tmp", "/var/lib/kaf"}), "/var/lib/kafka/data/lakestream");
  EXPECT_EQ(ImageDeployment(confluent, {"/", "/bitnami"}), "/bitnami/kafka/data/lakestream");
  EXPECT_EQ(ImageDeployment(confluent, {"/tmp/kafka-logs"}), "/tmp/kafka-logs/lakestream");
  EXPECT_EQ(ImageDeployment(bitnami, {"/"}), "/bitnami/kafka/data/lakestream");
  EXPECT_EQ(ImageDeployment(bitnami, {"/var/lib/kafka/data"}), "/var/lib/kafka/data/lakestream");
  EXPECT_EQ(ImageDeployment(ReadKafkaImage({{"KAFKA_LOG_DIRS", "/a/, /b"}}), {"/bitnami"}), "/a/lakestream");
}

TEST(KafkaImages, OnlyNamedListenersAreConsent) {
  const Variables advertised = {{"KAFKA_ADVERTISED_LISTENERS", "PLAINTEXT://a:1,PLAINTEXT://[::1]:2"}};
  EXPECT_EQ(SettingsOfImage(advertised)["listeners"], "PLAINTEXT://0.0.0.0:1,PLAINTEXT://0.0.0.0:2");
  EXPECT_EQ(SettingsOfImage(advertised)["allow.unauthenticated"], "true");
  EXPECT_EQ(SettingsOfImage({{"ALLOW_PLAINTEXT_LISTENER", "yes"}})["allow.unauthenticated"], "true");
  EXPECT_EQ(SettingsOfImage(advertised, {{"allow.unauthenticated", "false"}})["allow.unauthenticated"], "false");
  EXPECT_EQ(SettingsOfImage({{"KAFKA_PORT", "tcp://10.0.0.1:9092"}})["allow.unauthenticated"], "");
  const Variables own =
      SettingsOfImage({{"KAFKA_LISTENERS", "PLAINTEXT://:1"}}, {{"listeners", "PLAINTEXT://:2,SASL_PLAINTEXT://:3"}});
  EXPECT_FALSE(own.contains("allow.unauthenticated") || own.contains("authorizer.enable"));
}

TEST(KafkaImages, SecretsAreInTheImagesFolder) {
  KafkaImage image = ReadKafkaImage({{"KAFKA_ADVERTISED_LISTENERS", "SSL://a:1"},
                                     {"KAFKA_SSL_KEYSTORE_FILENAME", "a.jks"},
                                     {"KAFKA_SSL_KEY_CREDENTIALS", "absent"},
                                     {"KAFKA_OPTS", "-Dcom.sun.net.ssl.checkRevocation=true"}});
  Variables settings = image.settings;
  CompleteImageSettings(image, settings);
  EXPECT_EQ(settings["ssl.keystore.location"], "/etc/kafka/secrets/a.jks");
  EXPECT_NE(image.refusals.message().find("/etc/kafka/secrets/absent"), std::string::npos);
  EXPECT_NE(image.refusals.message().find("revocation"), std::string::npos);
}

TEST(KafkaImages, BitnamiRequiresClientCertificatesOnSsl) {
  Variables settings = SettingsOfImage(
      {{"KAFKA_CFG_LISTENERS", "SSL://:1,SASL_SSL://:2,CONTROLLER://:3"}, {"KAFKA_CERTIFICATE_PASSWORD", "secret"}});
  EXPECT_EQ(settings["ssl.client.auth"], "required");
  EXPECT_EQ(settings["listener.name.sasl.ssl.ssl.client.auth"], "none");
  EXPECT_EQ(settings["ssl.key.location"], "/bitnami/kafka/config/certs/kafka.keystore.jks");
  EXPECT_EQ(settings["ssl.truststore.password"], "secret");
  EXPECT_FALSE(settings.contains("listener.name.sasl.ssl.sasl.jaas.config"));
}

}  // namespace
}  // namespace lakestream
