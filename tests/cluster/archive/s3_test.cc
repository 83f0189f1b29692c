// Tests the pure parts of the S3 client. Nothing here opens a connection; tests/cluster/input/s3_test.py does that.

#include <fstream>

#include "server/upkeep/archive/s3/errors.h"
#include "server/upkeep/archive/s3/settings.h"
#include "tests/cluster/archive/rig.h"

namespace keel::server::archive::s3 {
namespace {

absl::StatusOr<Settings> SettingsWith(Fields variables) {
  return LoadSettings([&](const char* name) { return variables[name]; });
}

// The request and its signature are the example "GET Object" of AWS's documentation.
TEST(S3Test, SignsAsDocumented) {
  Request request{
      .origin = "https://examplebucket.s3.amazonaws.com", .path = "/test.txt", .headers = {{"range", "bytes=0-9"}}};
  Sign({"AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"}, "us-east-1",
       absl::FromUnixSeconds(1369353600), &request);
  EXPECT_THAT(request.headers["authorization"],
              HasSubstr("Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"));
}

TEST(S3Test, TellsUrlsFromPaths) {
  for (const char* path : {"", "s3", "a:b", "./s3://b", "/mnt/x://y"}) EXPECT_FALSE(IsUrl(path)) << path;
  for (const char* bad : {"gs://bucket", "s3:/bucket", "s3://", "s3://host:1/b", "s3://bucket/../b", "s3://bucket//b",
                          "s3://key:hidden@bucket", "s3://bucket/a?hidden"}) {
    EXPECT_TRUE(IsUrl(bad));
    EXPECT_THAT(ErrorOf(ParsePrefix(bad)), AllOf(HasSubstr("INVALID"), testing::Not(HasSubstr("hidden"))));
  }
  EXPECT_EQ(ParsePrefix("s3://bucket/a/b/")->Child("c").key, "a/b/c");
  EXPECT_EQ(ParsePrefix("s3://bucket/")->Child("c").key, "c");
  EXPECT_FALSE(ParseObject("s3://bucket/a/").ok());
}

TEST(S3Test, TheBucketIsInTheHostNameOnlyWhereThatWorks) {
  Fields variables = {{"AWS_ACCESS_KEY_ID", "a"}, {"AWS_SECRET_ACCESS_KEY", "s"}, {"AWS_REGION", "eu-west-1"}};
  const auto url_of = [&](const char* bucket) {
    Request request;
    SettingsWith(variables)->Route({bucket, "k"}, &request);
    return request.origin + request.path;
  };
  EXPECT_EQ(url_of("abc"), "https://abc.s3.eu-west-1.amazonaws.com/k");
  EXPECT_EQ(url_of("a.c"), "https://s3.eu-west-1.amazonaws.com/a.c/k");
  variables["AWS_ENDPOINT_URL"] = "http://127.0.0.1:9000/s3/";
  EXPECT_EQ(url_of("abc"), "http://127.0.0.1:9000/s3/abc/k");
}

// The expected names are those that botocore 1.45 gives.
TEST(S3Test, NamesTheServersOfEachPartition) {
  const auto hosts = [](const char* region, const char* fips, const char* dual_stack) {
    const auto settings = SettingsWith({{"AWS_ACCESS_KEY_ID", "a"},
                                        {"AWS_SECRET_ACCESS_KEY", "s"},
                                        {"AWS_REGION", region},
                                        {"AWS_USE_FIPS_ENDPOINT", fips},
                                        {"AWS_USE_DUALSTACK_ENDPOINT", dual_stack}});
    return settings.ok() ? settings->s3.origin.substr(8) + " " + settings->sts.origin.substr(8) : ErrorOf(settings);
  };
  EXPECT_EQ(hosts("eu-west-1", "true", "True"), "s3-fips.dualstack.eu-west-1.amazonaws.com sts-fips.eu-west-1.api.aws");
  EXPECT_EQ(hosts("us-gov-west-1", "true", ""), "s3-fips.us-gov-west-1.amazonaws.com sts.us-gov-west-1.amazonaws.com");
  EXPECT_EQ(hosts("us-iso-east-1", "true", "false"),
            "s3-fips.us-iso-east-1.c2s.ic.gov sts-fips.us-iso-east-1.c2s.ic.gov");
  EXPECT_EQ(hosts("eusc-de-east-1", "", "true"),
            "s3.dualstack.eusc-de-east-1.amazonaws.eu sts.eusc-de-east-1.api.amazonwebservices.eu");
  EXPECT_THAT(hosts("cn-north-1", "true", ""), HasSubstr("no FIPS endpoint"));
}

TEST(S3Test, TheEnvironmentOverrulesTheProfile) {
  const TempDir dir;
  std::ofstream(dir / "keys")
      << "[default]\naws_access_key_id=no\n[p]\r\naws_access_key_id = a\r\naws_secret_access_key = s=\r\n";
  std::ofstream(dir / "config")
      << "[profile  p] # A comment.\ns3 =\n  addressing_style = virtual\nregion = r\nservices = own\n"
         "[services own]\ns3 =\n  endpoint_url = http://localhost:1\n[profile sso]\nsso_session = x\nsso_role_name = "
         "r\n";
  Fields variables = {
      {"AWS_SHARED_CREDENTIALS_FILE", dir / "keys"}, {"AWS_CONFIG_FILE", dir / "config"}, {"AWS_PROFILE", "p"}};
  const Settings settings = *SettingsWith(variables);
  EXPECT_EQ(settings.credentials.secret_key, "s=");
  EXPECT_EQ(settings.region, "r");
  EXPECT_EQ(settings.s3.origin, "http://localhost:1");
  EXPECT_FALSE(settings.is_path_style);
  variables["AWS_ACCESS_KEY_ID"] = "other\n";
  EXPECT_THAT(ErrorOf(SettingsWith(variables)), HasSubstr("incomplete"));
  variables["AWS_SECRET_ACCESS_KEY"] = "secret";
  EXPECT_EQ(SettingsWith(variables)->credentials.access_key, "other");
  variables["AWS_PROFILE"] = "absent";
  EXPECT_THAT(ErrorOf(SettingsWith(variables)), HasSubstr("AWS_PROFILE is 'absent'"));
  EXPECT_THAT(ErrorOf(SettingsWith({{"AWS_CONFIG_FILE", dir / "config"}, {"AWS_PROFILE", "sso"}})),
              HasSubstr("uses sso_session"));
}

TEST(S3Test, OnlyAMissingObjectIsNotFound) {
  EXPECT_TRUE(absl::IsNotFound(ErrorIn({}, {.status = 404, .body = "<Error><Code>NoSuchKey</Code></Error>"})));
  for (const char* body : {"<Error><Code>NoSuchBucket</Code></Error>", "<html>Not found</html>", ""}) {
    EXPECT_TRUE(absl::IsFailedPrecondition(ErrorIn({}, {.status = 404, .body = body}))) << body;
  }
  EXPECT_THAT(ErrorOf(ErrorIn({}, {.status = 301, .headers = {{"x-amz-bucket-region", "eu-west-1"}}})),
              HasSubstr("AWS_REGION=eu-west-1"));
}

}  // namespace
}  // namespace keel::server::archive::s3
