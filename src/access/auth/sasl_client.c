/* sasl_client.c - the client's side by GNU SASL: all properties are set at the start, the steps only pass bytes on. */
#include <gsasl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "alloc.h"
#include "sasl.h"
#include "secret_digest.h"

#define MAX_SALTED 64

struct sasl_client {
	Gsasl_session *session;
};

/* SCRAM derives a SaltedPassword with all of the key's iterations. A client may keep it (RFC 5802 section 5.1), so only
 * a process's first connection to a server has that cost. */
struct salted_password {
	uint8_t source[SECRET_DIGEST_SIZE]; /* the digest of the password, the salt and the iterations */
	char hex[2 * USERS_KEY_SIZE + 1];
};

static struct {
	uint8_t secret[SECRET_DIGEST_SIZE];
	pthread_mutex_t lock;
	struct salted_password ring[MAX_SALTED];
	size_t added;
} salted_cache = { .lock = PTHREAD_MUTEX_INITIALIZER };

static Gsasl *context;
static pthread_once_t context_once = PTHREAD_ONCE_INIT;

static void make_context(void)
{
	if (gsasl_init(&context) != GSASL_OK ||
	    getrandom(salted_cache.secret, SECRET_DIGEST_SIZE, 0) != SECRET_DIGEST_SIZE)
		abort();
}

static bool set(struct sasl_client *c, Gsasl_property prop, struct bytes value)
{
	char *text = bytes_to_str(value);
	bool ok = gsasl_property_set(c->session, prop, text) == GSASL_OK;

	explicit_bzero(text, value.n);
	free(text);
	return ok;
}

struct sasl_client *sasl_client_new(const char *mechanism, struct bytes authcid, struct bytes authzid,
                                    struct bytes password)
{
	struct sasl_client *c = must_calloc(1, sizeof(*c));

	(void)pthread_once(&context_once, make_context);
	if ((strcmp(mechanism, "PLAIN") != 0 && strcmp(mechanism, "SCRAM-SHA-256") != 0) ||
	    gsasl_client_start(context, mechanism, &c->session) != GSASL_OK) {
		free(c);
		return NULL;
	}
	if (!set(c, GSASL_AUTHID, authcid) || !set(c, GSASL_PASSWORD, password) ||
	    (authzid.n > 0 && !set(c, GSASL_AUTHZID, authzid)))
		sasl_client_free(&c);
	return c;
}

void sasl_client_free(struct sasl_client **c)
{
	if (*c == NULL)
		return;
	gsasl_finish((*c)->session);
	free(*c);
	*c = NULL;
}

static bool reuse_salted_password(struct sasl_client *c, const uint8_t source[SECRET_DIGEST_SIZE])
{
	bool found = false;

	(void)pthread_mutex_lock(&salted_cache.lock);
	for (size_t i = 0; !found && i < MAX_SALTED; i++)
		found = memcmp(salted_cache.ring[i].source, source, SECRET_DIGEST_SIZE) == 0 &&
		        set(c, GSASL_SCRAM_SALTED_PASSWORD, bytes_of(salted_cache.ring[i].hex));
	(void)pthread_mutex_unlock(&salted_cache.lock);
	return found;
}

static void keep_salted_password(struct sasl_client *c, const uint8_t source[SECRET_DIGEST_SIZE])
{
	const char *hex = gsasl_property_fast(c->session, GSASL_SCRAM_SALTED_PASSWORD);
	struct salted_password *kept;

	if (hex == NULL)
		return;
	(void)pthread_mutex_lock(&salted_cache.lock);
	kept = &salted_cache.ring[salted_cache.added++ % MAX_SALTED];
	memcpy(kept->source, source, SECRET_DIGEST_SIZE);
	(void)snprintf(kept->hex, sizeof(kept->hex), "%s", hex);
	(void)pthread_mutex_unlock(&salted_cache.lock);
}

static int step_with_cache(struct sasl_client *c, struct bytes challenge, char **response_r, size_t *size_r)
{
	const struct bytes setting = bytes_from(challenge, bytes_search(challenge, BYTES_LIT(",s=")));
	uint8_t source[SECRET_DIGEST_SIZE];
	bool derives = setting.n > 0 && gsasl_property_fast(c->session, GSASL_SCRAM_SALTED_PASSWORD) == NULL;
	int rc;

	if (derives) {
		secret_digest(salted_cache.secret, setting, bytes_of(gsasl_property_fast(c->session, GSASL_PASSWORD)),
		              source);
		derives = !reuse_salted_password(c, source);
	}
	rc = gsasl_step(c->session, challenge.n == 0 ? "" : (const char *)challenge.p, challenge.n, response_r, size_r);
	if (derives && rc == GSASL_NEEDS_MORE)
		keep_salted_password(c, source);
	return rc;
}

enum sasl_result sasl_client_step(struct sasl_client *c, struct bytes challenge, struct buffer *out, struct fault *why)
{
	char *response = NULL;
	size_t n = 0;
	int rc = step_with_cache(c, challenge, &response, &n);

	if (rc != GSASL_OK && rc != GSASL_NEEDS_MORE) {
		(void)fault_set(why, FAULT_OPERATOR, "%s", gsasl_strerror(rc));
		gsasl_free(response);
		return SASL_FAIL;
	}
	buffer_add(out, bytes_make(response, n));
	gsasl_free(response);
	return rc == GSASL_NEEDS_MORE ? SASL_MORE : SASL_OK;
}

static bool has_word(struct bytes words, const char *word)
{
	while (words.n > 0) {
		if (bytes_equal_nocase_str(bytes_cut(&words, ' '), word))
			return true;
	}
	return false;
}

const char *sasl_client_choose(struct bytes offered, bool may_send_plain)
{
	/* PLAIN is one round trip and costs the server a cache look-up; what may not be read on the way gets SCRAM. */
	if (may_send_plain && has_word(offered, "PLAIN"))
		return "PLAIN";
	return has_word(offered, "SCRAM-SHA-256") ? "SCRAM-SHA-256" : NULL;
}
