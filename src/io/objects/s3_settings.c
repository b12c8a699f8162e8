/* s3_settings.c - reads and checks the keys s3_*. */
#include "s3_settings.h"

#include <stdio.h>
#include <string.h>

#include "alloc.h"
#include "http_client.h"
#include "object_private.h"

#define S3_KEY_NAME_SIZE 64

/* NULL also for an empty value. */
static const char *prefixed_setting(const struct config *c, const char *prefix, const char *key)
{
	char name[S3_KEY_NAME_SIZE];
	const char *value;

	(void)snprintf(name, sizeof(name), "%s%s", prefix, key);
	value = config_string(c, name);
	return value != NULL && value[0] != '\0' ? value : NULL;
}

static const char *inherited_setting(const struct config *c, const char *prefix, const char *key)
{
	const char *own = prefixed_setting(c, prefix, key);

	return own != NULL ? own : prefixed_setting(c, "", key);
}

static struct bytes endpoint_origin(const char *endpoint)
{
	const struct bytes url = bytes_of(endpoint);

	return bytes_ends(url, BYTES_LIT("/")) ? bytes_sub(url, 0, url.n - 1) : url;
}

static struct s3_settings collect_s3_settings(const struct config *c, const char *prefix)
{
	const char *endpoint = inherited_setting(c, prefix, "s3_endpoint");
	const bool is_shared = bytes_equal(endpoint_origin(endpoint),
	                                   endpoint_origin(config_string(c, "s3_endpoint"))) &&
	                       prefixed_setting(c, prefix, "s3_access_key") == NULL &&
	                       prefixed_setting(c, prefix, "s3_secret_key") == NULL &&
	                       prefixed_setting(c, prefix, "s3_session_token") == NULL;
	const char *credentials = is_shared ? "" : prefix;

	return (struct s3_settings){ .endpoint = endpoint,
		                     .region = inherited_setting(c, prefix, "s3_region"),
		                     .ca_file = inherited_setting(c, prefix, "s3_ca_file"),
		                     .access_key = prefixed_setting(c, credentials, "s3_access_key"),
		                     .secret_key = prefixed_setting(c, credentials, "s3_secret_key"),
		                     .session_token = prefixed_setting(c, credentials, "s3_session_token"),
		                     .key_prefix = prefix,
		                     .endpoint_prefix = prefixed_setting(c, prefix, "s3_endpoint") != NULL ? prefix
		                                                                                           : "",
		                     .credentials_prefix = credentials };
}

static bool is_header_word(const char *text)
{
	while (*text > ' ' && *text <= '~')
		text++;
	return *text == '\0';
}

static bool is_s3_endpoint(const char *endpoint)
{
	const char *separator = strstr(endpoint, "://");
	const char *rest = separator != NULL ? strpbrk(separator + 3, "/?#") : NULL;
	struct http_url url;

	return separator != NULL && is_header_word(endpoint) && http_url_parse(endpoint, &url) &&
	       !url.has_credentials && (rest == NULL || strcmp(rest, "/") == 0);
}

static bool refuse_s3_setting(const struct config *c, const char *prefix, const char *key, const char *rule,
                              struct fault *why)
{
	return fault_set(why, FAULT_OPERATOR, "%s%s must be %s", prefixed_setting(c, prefix, key) != NULL ? prefix : "",
	                 key, rule);
}

static bool check_s3_settings(const struct config *c, const struct s3_settings *s, struct fault *why)
{
	const char *credentials = s->credentials_prefix;

	if (s->endpoint != NULL && !is_s3_endpoint(s->endpoint))
		return refuse_s3_setting(c, s->key_prefix, "s3_endpoint",
		                         "https://HOST[:PORT] or http://HOST[:PORT], without a bucket or a password",
		                         why);
	if (s->region == NULL || !object_name_is_valid(bytes_of(s->region), false) || strpbrk(s->region, "./") != NULL)
		return refuse_s3_setting(c, s->key_prefix, "s3_region", "a name such as us-east-1", why);
	if (s->access_key == NULL || s->secret_key == NULL)
		return fault_set(why, FAULT_OPERATOR, "a bucket requires %ss3_access_key and %ss3_secret_key",
		                 credentials, credentials);
	if (!is_header_word(s->access_key))
		return refuse_s3_setting(c, credentials, "s3_access_key", "ASCII without spaces", why);
	if (s->session_token != NULL && !is_header_word(s->session_token))
		return refuse_s3_setting(c, credentials, "s3_session_token", "ASCII without spaces", why);
	return true;
}

bool s3_settings_read(const struct config *c, const char *key_prefix, struct s3_settings *settings_r, struct fault *why)
{
	struct s3_settings again = collect_s3_settings(c, key_prefix);

	/* A concurrent reload must not combine one server with the credentials of another. */
	do {
		*settings_r = again;
		again = collect_s3_settings(c, key_prefix);
	} while (memcmp(settings_r, &again, sizeof(again)) != 0);
	return check_s3_settings(c, settings_r, why);
}

char *s3_settings_bucket_url(const struct s3_settings *s, const char *bucket)
{
	const char *domain = bytes_starts(bytes_of(s->region), BYTES_LIT("cn-")) ? "amazonaws.com.cn" : "amazonaws.com";

	if (s->endpoint != NULL)
		return must_printf("%.*s/%s", BYTES_FMT(endpoint_origin(s->endpoint)), bucket);
	/* Amazon's certificate covers only a bucket whose name is one label of a host name. */
	if (bucket[strspn(bucket, "abcdefghijklmnopqrstuvwxyz0123456789-")] != '\0')
		return must_printf("https://s3.%s.%s/%s", s->region, domain, bucket);
	return must_printf("https://%s.s3.%s.%s", bucket, s->region, domain);
}
