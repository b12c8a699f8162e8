/* s3_settings.h - where S3 requests go, and with which credentials. Any thread. */
#ifndef ROOST_OBJECTS_S3_SETTINGS_H
#define ROOST_OBJECTS_S3_SETTINGS_H

#include "config.h"

/* The strings live as long as the configuration. */
struct s3_settings {
	const char *endpoint; /* NULL: Amazon */
	const char *region;
	const char *ca_file; /* NULL: the system's CAs */
	const char *access_key, *secret_key;
	const char *session_token; /* NULL: none */
	/* For messages: the prefixes of the keys that can be set, and of those that are in effect. */
	const char *key_prefix, *endpoint_prefix, *credentials_prefix;
};

/* A key with KEY_PREFIX replaces the key without it. The credentials are replaced together, and must be replaced if the
 * endpoint differs. False with WHY: a setting is missing or wrong. */
bool s3_settings_read(const struct config *c, const char *key_prefix, struct s3_settings *settings_r,
                      struct fault *why);
/* The URL of BUCKET, without a slash at its end. The caller frees it. */
char *s3_settings_bucket_url(const struct s3_settings *s, const char *bucket);

#endif
