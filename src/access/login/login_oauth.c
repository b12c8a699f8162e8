/* login_oauth.c - the keys under a lock that many read; answers of introspections in a small table by the token's hash.
 *
 * Keys: those of oauth_jwks_file, read again when it has changed, or of oauth_jwks_url, asked for again after
 * oauth_jwks_refresh_s, and when a token names a key that is not there, but no more often than every KEYS_REST_MS: an
 * issuer may change its keys at any time, and anybody may make up names of keys. If the issuer cannot be reached the
 * old ones stay in use, and nobody can say whether a token of another key is right. */
#include "login_oauth.h"

#include <openssl/evp.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "alloc.h"
#include "backoff.h"
#include "clock.h"
#include "file.h"
#include "http_url.h"
#include "list.h"
#include "log.h"
#include "login_http.h"
#include "map.h"
#include "oauth_discovery.h"
#include "oauth_message.h"
#include "reload_state.h"

#define HASH_SIZE 32
#define TOKENS_MAX 4096        /* answers that are remembered */
#define ANSWER_MAX (64 * 1024) /* of an introspection, bytes */
#define KEYS_REST_MS 10000
#define FILE_LOOK_MS 1000

struct remembered {
	struct list by_age;
	uint8_t hash[HASH_SIZE];
	int64_t until_s, token_ends_s;
	char *name; /* owned */
};

struct oauth {
	const struct config *config;
	struct jwt_rules rules;
	struct oauth_discovery *discovery;
	const char *file, *keys_url, *ask_url, *ca_file;
	uint64_t timeout_ms, refresh_ms;
	int64_t remember_s;
	pthread_mutex_t fetching; /* one asks for the keys, the others wait for what comes; guards TROUBLE */
	struct backoff trouble;   /* for the log: how often the issuer is asked is KEYS_REST_MS' */
	atomic_bool is_refreshing;
	atomic_bool is_away;           /* the issuer, when keys were last asked for; set before ASKED_MS */
	atomic_uint_fast64_t asked_ms; /* when keys were last asked for; 0: never */
	pthread_rwlock_t keys_lock;    /* guards the keys and what the file was */
	struct jwks *keys;             /* NULL: none yet */
	struct timespec mtime;
	ino_t inode;
	atomic_uint_fast64_t looked_ms;
	pthread_mutex_t lock; /* guards the rest */
	struct map tokens;    /* struct remembered by hash, owned */
	struct list by_age;   /* oldest first */
};

bool oauth_is_wanted(const struct config *c)
{
	return config_string(c, "oauth_jwks_file") != NULL || config_string(c, "oauth_jwks_url") != NULL ||
	       config_string(c, "oauth_introspection_url") != NULL;
}

static bool check_issuer_url(const struct config *c, const char *key, struct fault *why)
{
	struct http_url url;

	if (config_string(c, key) == NULL)
		return true;
	if (!http_url_parse(config_string(c, key), &url) || !url.is_private)
		return config_fault(c, key, why,
		                    "is no https URL; http is for this machine only (127.0.0.1, [::1], localhost)");
	if (url.has_credentials) /* URLs appear in logs */
		return config_fault(
			c, key, why,
			"has a name or password in it; they go into oauth_client_id and oauth_client_secret");
	return true;
}

static bool check_sign_on_config(const struct config *c, bool has_issuer_keys, struct fault *why)
{
	const char *client = config_string(c, "oauth_sso_client_id");

	if (client == NULL)
		return true;
	if (!has_issuer_keys)
		return config_fault(c, "oauth_sso_client_id", why, "needs oauth_jwks_url or oauth_jwks_file");
	if (config_has_word(c, "oauth_audience", bytes_of(client)))
		return config_fault(c, "oauth_sso_client_id", why,
		                    "is also in oauth_audience; register a separate client for the pages");
	if (!config_has_word(c, "oauth_sso_scope", BYTES_LIT("openid")))
		return config_fault(c, "oauth_sso_scope", why, "must include openid");
	return check_issuer_url(c,
	                        config_string(c, "oauth_discovery_url") != NULL ? "oauth_discovery_url"
	                                                                        : "oauth_issuer",
	                        why);
}

bool oauth_check_config(const struct config *c, struct fault *why)
{
	bool has_file = config_string(c, "oauth_jwks_file") != NULL,
	     has_url = config_string(c, "oauth_jwks_url") != NULL;

	if (!check_issuer_url(c, "oauth_jwks_url", why) || !check_issuer_url(c, "oauth_introspection_url", why) ||
	    !check_sign_on_config(c, has_file || has_url, why))
		return false;
	if (has_file && has_url)
		return config_fault(c, "oauth_jwks_url", why, "is given beside oauth_jwks_file; give one of them");
	if ((has_file || has_url) && config_string(c, "oauth_issuer") == NULL)
		return config_fault(c, "oauth_issuer", why, "is missing; keys are those of an issuer");
	if ((has_file || has_url) && !config_is_set(c, "oauth_audience"))
		return config_fault(c, "oauth_audience", why,
		                    "is missing; without it tokens for other services would be taken");
	return true;
}

static void use_keys(struct oauth *o, struct jwks *keys)
{
	struct jwks *old;

	(void)pthread_rwlock_wrlock(&o->keys_lock);
	old = o->keys;
	o->keys = keys;
	(void)pthread_rwlock_unlock(&o->keys_lock);
	jwks_free(&old);
}

static bool read_file(struct oauth *o, struct fault *why)
{
	struct buffer text = { 0 };
	struct jwks *keys = NULL;

	if (file_read_all(o->file, JWKS_SIZE_MAX, &text, NULL, why)) {
		keys = jwks_parse(buffer_bytes(&text), why);
		if (keys == NULL)
			(void)fault_context(why, "%s", o->file);
	}
	buffer_fini(&text);
	if (keys == NULL)
		return false;
	use_keys(o, keys);
	return true;
}

/* Whether the file is another than it was; it is then taken for known. */
static bool has_changed(struct oauth *o)
{
	struct stat st;
	bool has;

	if (stat(o->file, &st) != 0)
		return false;
	(void)pthread_rwlock_wrlock(&o->keys_lock);
	has = st.st_mtim.tv_sec != o->mtime.tv_sec || st.st_mtim.tv_nsec != o->mtime.tv_nsec || st.st_ino != o->inode;
	o->mtime = st.st_mtim;
	o->inode = st.st_ino;
	(void)pthread_rwlock_unlock(&o->keys_lock);
	return has;
}

void oauth_reload(struct oauth *o)
{
	struct fault why;
	bool ok;

	if (o->file == NULL)
		return;
	ok = read_file(o, &why);
	reload_state_set(RELOAD_TOKEN_KEYS, ok ? NULL : o->file);
	if (ok)
		log_event(LOG_INFO, "login.keys.read", LOG_STR("from", o->file));
	else
		log_event(LOG_ERROR, "login.keys.unreadable", LOG_FAULT(&why));
}

static void look_again(struct oauth *o)
{
	uint64_t now = clock_mono_ms(), looked = atomic_load(&o->looked_ms);

	if (o->file == NULL || now - looked < FILE_LOOK_MS ||
	    !atomic_compare_exchange_strong(&o->looked_ms, &looked, now))
		return;
	if (has_changed(o))
		oauth_reload(o);
}

struct oauth *oauth_open(const struct config *c, struct fault *why)
{
	struct oauth *o;

	if (!oauth_check_config(c, why))
		return NULL;
	o = must_calloc(1, sizeof(*o));
	o->config = c;
	o->file = config_string(c, "oauth_jwks_file");
	o->keys_url = config_string(c, "oauth_jwks_url");
	o->ask_url = config_string(c, "oauth_introspection_url");
	o->ca_file = config_string(c, "oauth_ca_file");
	o->timeout_ms = config_number(c, "login_check_timeout_ms");
	o->refresh_ms = config_number(c, "oauth_jwks_refresh_s") * 1000;
	o->remember_s = (int64_t)config_number(c, "oauth_cache_s");
	o->rules = (struct jwt_rules){ .issuer = config_string(c, "oauth_issuer"),
		                       .audiences = c,
		                       .scopes = c,
		                       .client_id = config_string(c, "oauth_sso_client_id"),
		                       .name_claim = config_string(c, "oauth_username_claim"),
		                       .name_domain = config_string(c, "oauth_username_domain"),
		                       .leeway_s = (int64_t)config_number(c, "oauth_leeway_s") };
	o->discovery = oauth_discovery_new(c);
	list_init(&o->by_age);
	(void)pthread_mutex_init(&o->fetching, NULL);
	(void)pthread_mutex_init(&o->lock, NULL);
	(void)pthread_rwlock_init(&o->keys_lock, NULL);
	if (o->file != NULL) {
		(void)has_changed(o);
		if (!read_file(o, why))
			oauth_close(&o);
	}
	return o;
}

static void forget(struct oauth *o, struct remembered *r)
{
	(void)map_take(&o->tokens, bytes_make(r->hash, HASH_SIZE));
	list_remove(&r->by_age);
	free(r->name);
	free(r);
}

void oauth_close(struct oauth **op)
{
	struct oauth *o = *op;

	if (o == NULL)
		return;
	*op = NULL;
	LIST_EACH(m, &o->by_age)
	forget(o, LIST_OBJECT(m, struct remembered, by_age));
	map_fini(&o->tokens);
	jwks_free(&o->keys);
	oauth_discovery_free(&o->discovery);
	(void)pthread_mutex_destroy(&o->fetching);
	(void)pthread_mutex_destroy(&o->lock);
	(void)pthread_rwlock_destroy(&o->keys_lock);
	free(o);
}

const struct jwt_rules *oauth_rules(const struct oauth *o)
{
	return &o->rules;
}

struct oauth_discovery *oauth_discovery_of(const struct oauth *o)
{
	return o->discovery;
}

struct bytes oauth_user_of(const struct oauth *o, struct bytes name)
{
	return jwt_user_of(&o->rules, name);
}

void oauth_count(struct oauth *o, size_t *tokens_r, size_t *keys_r)
{
	(void)pthread_rwlock_rdlock(&o->keys_lock);
	*keys_r = o->keys == NULL ? 0 : jwks_count(o->keys);
	(void)pthread_rwlock_unlock(&o->keys_lock);
	(void)pthread_mutex_lock(&o->lock);
	*tokens_r = o->tokens.n;
	(void)pthread_mutex_unlock(&o->lock);
}

/* ---- answers that are remembered ---- */

static void hash_of(struct bytes token, uint8_t to[HASH_SIZE])
{
	unsigned n = HASH_SIZE;

	if (EVP_Digest(token.p, token.n, to, &n, EVP_sha256(), NULL) != 1)
		abort();
}

static int64_t end_with_leeway(const struct oauth *o, int64_t expires)
{
	return expires != INT64_MAX ? expires + o->rules.leeway_s : 0;
}

static bool is_remembered(struct oauth *o, const uint8_t hash[HASH_SIZE], struct buffer *name_r, int64_t *ends_r)
{
	struct remembered *r;
	bool is = false;

	(void)pthread_mutex_lock(&o->lock);
	r = map_get(&o->tokens, bytes_make(hash, HASH_SIZE));
	if (r != NULL && r->until_s <= clock_wall_s()) {
		forget(o, r);
	} else if (r != NULL) {
		buffer_add_str(name_r, r->name);
		*ends_r = r->token_ends_s;
		is = true;
	}
	(void)pthread_mutex_unlock(&o->lock);
	return is;
}

static void remember(struct oauth *o, const uint8_t hash[HASH_SIZE], struct bytes name, int64_t expires)
{
	int64_t now = clock_wall_s(), until = expires < now + o->remember_s ? expires : now + o->remember_s;
	struct remembered *r;

	if (until <= now)
		return;
	(void)pthread_mutex_lock(&o->lock);
	r = map_get(&o->tokens, bytes_make(hash, HASH_SIZE));
	if (r != NULL)
		forget(o, r);
	if (o->tokens.n >= TOKENS_MAX)
		forget(o, LIST_OBJECT(o->by_age.next, struct remembered, by_age));
	r = must_calloc(1, sizeof(*r));
	memcpy(r->hash, hash, HASH_SIZE);
	r->until_s = until;
	r->token_ends_s = end_with_leeway(o, expires);
	r->name = bytes_to_str(name);
	list_init(&r->by_age);
	list_push(&o->by_age, &r->by_age);
	(void)map_put(&o->tokens, bytes_make(hash, HASH_SIZE), r);
	(void)pthread_mutex_unlock(&o->lock);
}

/* ---- keys ---- */

static enum oauth_result result_of(enum jwt_result r)
{
	return r == JWT_RIGHT     ? OAUTH_RIGHT
	       : r == JWT_EXPIRED ? OAUTH_EXPIRED
	       : r == JWT_SCOPE   ? OAUTH_SCOPE
	                          : OAUTH_WRONG;
}

/* Which keys there are for a token. */
enum keys { KEYS_NONE, KEYS_OTHERS, KEYS_ITS };

/* By the keys that are here. */
static enum oauth_result by_keys(struct oauth *o, struct bytes token, enum keys *keys_r, struct buffer *name_r,
                                 int64_t *ends_r, struct fault *why)
{
	struct jwt_claims claims = { 0 };
	enum jwt_result result = JWT_NO_KEY;

	*keys_r = KEYS_NONE;
	(void)pthread_rwlock_rdlock(&o->keys_lock);
	if (o->keys != NULL) {
		result = jwt_verify(token, o->keys, &o->rules, clock_wall_s(), &claims, why);
		*keys_r = result == JWT_NO_KEY ? KEYS_OTHERS : KEYS_ITS;
	}
	(void)pthread_rwlock_unlock(&o->keys_lock);
	if (result == JWT_RIGHT)
		buffer_add(name_r, buffer_bytes(&claims.name));
	*ends_r = end_with_leeway(o, claims.expires);
	jwt_claims_fini(&claims);
	return result_of(result);
}

static bool was_just_asked(struct oauth *o)
{
	uint64_t asked = atomic_load(&o->asked_ms);

	return asked != 0 && clock_mono_ms() - asked < (o->refresh_ms < KEYS_REST_MS ? o->refresh_ms : KEYS_REST_MS);
}

/* What to say of a token whose key is not among those that are here. IS_AWAY was read before they were looked at:
 * whatever comes in between is not what the token is refused by. */
static enum oauth_result without_its_key(bool is_away, struct fault *why)
{
	if (!is_away)
		return OAUTH_WRONG;
	(void)fault_set(why, FAULT_TRANSIENT,
	                "the token names a key that is not here, and the issuer cannot be asked for it");
	return OAUTH_UNAVAILABLE;
}

/* Ask for the keys, unless somebody just did and IS_URGENT is false. False with WHY: there are none, as the issuer
 * cannot be asked. */
static bool fetch(struct oauth *o, bool is_urgent, struct worker *on, struct fault *why)
{
	const struct http_request r = {
		.url = o->keys_url, .tls.ca_file = o->ca_file, .timeout_ms = o->timeout_ms, .max_body = JWKS_SIZE_MAX
	};
	struct buffer text = { 0 };
	struct jwks *keys = NULL;
	uint64_t times;
	bool has;

	(void)pthread_mutex_lock(&o->fetching);
	if (is_urgent || !was_just_asked(o)) {
		if (login_http(&r, on, &text, why)) {
			keys = jwks_parse(buffer_bytes(&text), why);
			if (keys == NULL)
				(void)fault_context(why, "oauth_jwks_url");
		}
		buffer_fini(&text);
		if (keys != NULL) {
			log_event(LOG_INFO, "login.keys.read", LOG_STR("from", o->keys_url));
			use_keys(o, keys);
		} else if (!worker_is_stopping(on) && backoff_tells(&o->trouble, why->what, clock_mono_ms(), &times)) {
			log_event(LOG_WARNING, "login.keys.unavailable", LOG_FAULT(why), LOG_U64("times", times));
		}
		if (keys != NULL)
			backoff_reset(&o->trouble);
		login_http_report("keys", keys != NULL ? NULL : why);
		atomic_store(&o->is_away, keys == NULL);
		atomic_store(&o->asked_ms, clock_mono_ms());
	} else {
		(void)fault_set(why, FAULT_TRANSIENT, "the issuer's keys could not be had a moment ago");
	}
	(void)pthread_rwlock_rdlock(&o->keys_lock);
	has = o->keys != NULL;
	(void)pthread_rwlock_unlock(&o->keys_lock);
	(void)pthread_mutex_unlock(&o->fetching);
	return has;
}

bool oauth_is_due(struct oauth *o)
{
	uint64_t asked = atomic_load(&o->asked_ms);

	/* Before the first time a token asks by itself. */
	if (o->keys_url == NULL || asked == 0 || clock_mono_ms() - asked < o->refresh_ms)
		return false;
	return !atomic_exchange(&o->is_refreshing, true);
}

void oauth_refresh(struct oauth *o, struct worker *on)
{
	struct fault why;

	if (on != NULL)
		(void)fetch(o, false, on, &why);
	atomic_store(&o->is_refreshing, false);
}

/* ---- the issuer's word ---- */

static enum oauth_result introspect(struct oauth *o, struct bytes token, struct worker *on, struct buffer *name_r,
                                    int64_t *ends_r, struct fault *why)
{
	struct http_request r = { .url = o->ask_url,
		                  .user = config_string(o->config, "oauth_client_id"),
		                  .password = config_string(o->config, "oauth_client_secret"),
		                  .tls.ca_file = o->ca_file,
		                  .timeout_ms = o->timeout_ms,
		                  .max_body = ANSWER_MAX,
		                  .is_post = true };
	enum oauth_result result = OAUTH_UNAVAILABLE;
	struct buffer form = { 0 }, answer = { 0 };
	struct jwt_claims claims = { 0 };
	uint8_t hash[HASH_SIZE];

	buffer_add_str(&form, "token=");
	http_percent_encode(&form, token);
	buffer_add_str(&form, "&token_type_hint=access_token");
	r.body = buffer_bytes(&form);
	if (login_http(&r, on, &answer, why))
		result = result_of(jwt_introspected(buffer_bytes(&answer), &o->rules, clock_wall_s(), &claims, why));
	else if (jwt_not_introspected(buffer_bytes(&answer), why))
		result = OAUTH_WRONG;
	if (result != OAUTH_UNAVAILABLE || answer.n == 0) /* a client's token can cause an error message */
		login_http_report("introspection", result == OAUTH_UNAVAILABLE ? why : NULL);
	if (result == OAUTH_RIGHT) {
		hash_of(token, hash);
		remember(o, hash, buffer_bytes(&claims.name), claims.expires);
		buffer_add(name_r, buffer_bytes(&claims.name));
	}
	explicit_bzero(form.p, form.n);
	buffer_fini(&form);
	buffer_fini(&answer);
	*ends_r = end_with_leeway(o, claims.expires);
	jwt_claims_fini(&claims);
	return result;
}

static bool has_keys(const struct oauth *o)
{
	return o->file != NULL || o->keys_url != NULL;
}

enum oauth_result oauth_check(struct oauth *o, struct bytes token, struct buffer *name_r, int64_t *ends_r,
                              struct fault *why)
{
	bool is_jwt = has_keys(o) && jwt_is_one(token);
	uint8_t hash[HASH_SIZE];
	bool just_asked, is_away;
	enum oauth_result result;
	enum keys keys;

	if (token.n > OAUTH_TOKEN_MAX) {
		(void)fault_set(why, FAULT_CLIENT, "the token is too long");
		return OAUTH_WRONG;
	}
	if (is_jwt) {
		look_again(o);
		just_asked = was_just_asked(o);
		is_away = atomic_load(&o->is_away);
		result = by_keys(o, token, &keys, name_r, ends_r, why);
		if (keys == KEYS_ITS || o->keys_url == NULL)
			return result;
		return keys == KEYS_OTHERS && just_asked ? without_its_key(is_away, why) : OAUTH_ASK;
	}
	if (o->ask_url == NULL) {
		(void)fault_set(why, FAULT_CLIENT,
		                "the token is not a signed one, and oauth_introspection_url is not set");
		return OAUTH_WRONG;
	}
	hash_of(token, hash);
	return is_remembered(o, hash, name_r, ends_r) ? OAUTH_RIGHT : OAUTH_ASK;
}

enum oauth_result oauth_ask(struct oauth *o, struct bytes token, struct worker *on, struct buffer *name_r,
                            int64_t *ends_r, struct fault *why)
{
	enum oauth_result result;
	enum keys keys;
	bool is_away;

	if (!has_keys(o) || !jwt_is_one(token))
		return introspect(o, token, on, name_r, ends_r, why);
	if (!fetch(o, false, on, why))
		return OAUTH_UNAVAILABLE;
	is_away = atomic_load(&o->is_away);
	result = by_keys(o, token, &keys, name_r, ends_r, why);
	return keys == KEYS_ITS ? result : without_its_key(is_away, why);
}

/* ---- ID tokens ---- */

static enum jwt_result verify_id_by_keys(struct oauth *o, struct bytes token, struct bytes nonce, json_t **claims_r,
                                         struct fault *why)
{
	enum jwt_result result = JWT_NO_KEY;

	(void)pthread_rwlock_rdlock(&o->keys_lock);
	if (o->keys != NULL)
		result = jwt_verify_id(token, o->keys, &o->rules, nonce, clock_wall_s(), claims_r, why);
	(void)pthread_rwlock_unlock(&o->keys_lock);
	return result;
}

/* No stranger has made this token up. A bad signature therefore justifies fetching the keys immediately, and a bad
 * time shows that a clock is wrong. */
json_t *oauth_verify_id_token(struct oauth *o, struct bytes token, struct bytes nonce, struct worker *on,
                              struct fault *why)
{
	enum jwt_result result;
	json_t *claims = NULL;

	look_again(o);
	result = verify_id_by_keys(o, token, nonce, &claims, why);
	if (claims == NULL && o->keys_url != NULL && fetch(o, true, on, why) && !atomic_load(&o->is_away))
		result = verify_id_by_keys(o, token, nonce, &claims, why);
	if (result == JWT_RIGHT)
		return claims;
	if (claims == NULL) {
		why->kind = FAULT_OPERATOR;
		(void)fault_context(why, "the ID token cannot be verified with the keys of %s",
		                    o->keys_url != NULL ? "oauth_jwks_url" : "oauth_jwks_file");
	} else if (result == JWT_EXPIRED) {
		(void)fault_set(why, FAULT_OPERATOR, "the clocks of this server and the issuer differ by %lld seconds",
		                llabs(clock_wall_s() - (int64_t)json_number_value(json_object_get(claims, "iat"))));
	}
	json_decref(claims);
	return NULL;
}
