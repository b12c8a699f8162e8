/* oauth_discovery.c - fetches and checks the issuer's metadata, and keeps the last result under a lock. */
#include "oauth_discovery.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "json_get.h"
#include "login_http.h"

#define METADATA_LIFETIME_MS 10000

struct oauth_discovery {
	const struct config *config;
	pthread_mutex_t lock; /* guards the rest */
	json_t *metadata;     /* it never changes; NULL with WHY */
	struct fault why;
	uint64_t until_ms; /* 0: there is no result yet */
	bool is_claimed;
};

struct oauth_discovery *oauth_discovery_new(const struct config *config)
{
	struct oauth_discovery *d = must_calloc(1, sizeof(*d));

	d->config = config;
	(void)pthread_mutex_init(&d->lock, NULL);
	(void)fault_set(&d->why, FAULT_TRANSIENT, "too many logins are waiting for the issuer");
	return d;
}

void oauth_discovery_free(struct oauth_discovery **d)
{
	json_decref((*d)->metadata);
	(void)pthread_mutex_destroy(&(*d)->lock);
	free(*d);
	*d = NULL;
}

bool oauth_discovery_claim(struct oauth_discovery *d)
{
	bool must_fetch;

	(void)pthread_mutex_lock(&d->lock);
	must_fetch = d->until_ms == 0 || (!d->is_claimed && d->until_ms <= clock_mono_ms());
	d->is_claimed = d->is_claimed || must_fetch;
	(void)pthread_mutex_unlock(&d->lock);
	return must_fetch;
}

static char *metadata_url(const struct config *c)
{
	const char *issuer = config_string(c, "oauth_issuer"), *given = config_string(c, "oauth_discovery_url");

	if (given != NULL)
		return must_strdup(given);
	return must_printf("%s%s.well-known/openid-configuration", issuer,
	                   bytes_ends(bytes_of(issuer), BYTES_LIT("/")) ? "" : "/");
}

static bool check_endpoint(const json_t *metadata, const char *name, struct fault *why)
{
	struct http_url url;

	return (http_url_parse(json_get_text(metadata, name), &url) && url.is_private && !url.has_credentials) ||
	       fault_set(why, FAULT_OPERATOR, "the issuer's metadata has no https URL as %s", name);
}

static bool check_issuer_metadata(const struct config *c, const json_t *metadata, struct fault *why)
{
	if (strcmp(json_get_text(metadata, "issuer"), config_string(c, "oauth_issuer")) != 0)
		return fault_set(why, FAULT_OPERATOR, "the issuer's metadata does not name oauth_issuer, %s",
		                 config_string(c, "oauth_issuer"));
	return check_endpoint(metadata, "authorization_endpoint", why) &&
	       check_endpoint(metadata, "token_endpoint", why) &&
	       (json_get_value(metadata, "userinfo_endpoint") == NULL ||
	        check_endpoint(metadata, "userinfo_endpoint", why));
}

static json_t *download_metadata(const struct config *c, struct worker *on, struct fault *why)
{
	char *url = metadata_url(c);
	json_t *metadata;
	const bool ok = login_http_json(c, &(struct http_request){ .url = url }, on, &metadata, why) &&
	                check_issuer_metadata(c, metadata, why);

	free(url);
	login_http_report("metadata", ok ? NULL : why);
	if (ok)
		return metadata;
	json_decref(metadata);
	return NULL;
}

void oauth_discovery_fetch(struct oauth_discovery *d, struct worker *on)
{
	struct fault why = { 0 };
	json_t *metadata = on != NULL ? download_metadata(d->config, on, &why) : NULL;

	(void)pthread_mutex_lock(&d->lock);
	if (on != NULL) {
		json_decref(d->metadata);
		d->metadata = metadata;
		d->why = why;
		d->until_ms = clock_mono_ms() + METADATA_LIFETIME_MS;
	}
	d->is_claimed = false;
	(void)pthread_mutex_unlock(&d->lock);
}

json_t *oauth_discovery_get(struct oauth_discovery *d, struct fault *why)
{
	json_t *metadata;

	(void)pthread_mutex_lock(&d->lock);
	metadata = json_incref(d->metadata);
	if (metadata == NULL)
		*why = d->why;
	(void)pthread_mutex_unlock(&d->lock);
	return metadata;
}
