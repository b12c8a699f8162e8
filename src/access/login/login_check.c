/* login_check.c - the order in which sources are asked about a password, and the checks that run on workers. */
#include <netinet/in.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "api_token.h"
#include "app_password.h"
#include "check_share.h"
#include "clock.h"
#include "factor_seal.h"
#include "log.h"
#include "login_cache.h"
#include "login_cluster.h"
#include "login_door.h"
#include "login_private.h"
#include "login_saslauthd.h"
#include "login_sign_on.h"
#include "login_source.h"
#include "login_ticket.h"
#include "naming.h"
#include "net_address.h"
#include "password_hash.h"
#include "policy.h"
#include "user_name.h"

/* After a restart all users need a hash at the same time, so these may wait for several login_check_timeout_ms. */
#define HASH_WAIT_TIMEOUTS 6

struct login_check;

/* Runs on a worker's thread. */
typedef enum check_result check_job_fn(struct login_check *c, struct worker *on);

/* A question that somebody is asked. */
struct login_check {
	struct work_item item;
	struct login_service *service;
	struct login *login;    /* NULL: it is gone; on its loop's thread only */
	atomic_bool is_dropped; /* the same, for the worker */
	const char *protocol;
	char client[INET6_ADDRSTRLEN]; /* address */
	check_job_fn *job;
	struct buffer hash;         /* to compare the password with */
	struct buffer name, secret; /* of the question */
	enum check_result result;
	struct buffer user; /* whom the token names */
	int64_t token_ends_s;
	struct fault why;
};

static enum check_result check_of(enum oauth_result r)
{
	static const enum check_result results[] = {
		[OAUTH_RIGHT] = CHECK_RIGHT,
		[OAUTH_WRONG] = CHECK_WRONG,
		[OAUTH_EXPIRED] = CHECK_EXPIRED,
		[OAUTH_SCOPE] = CHECK_SCOPE,
		[OAUTH_UNAVAILABLE] = CHECK_UNAVAILABLE,
		[OAUTH_ASK] = CHECK_WAITS,
	};

	return results[r];
}

/* A name with the default domain may be stored with or without it. */
static enum saslauthd_result ask_saslauthd(struct login_check *c, struct worker *on)
{
	const struct login_service *s = c->service;
	const struct bytes name = buffer_bytes(&c->name), local = user_name_short(s->config, name),
			   secret = buffer_bytes(&c->secret);
	const enum saslauthd_result result = login_saslauthd(s->saslauthd, name, secret, c->protocol, c->client,
	                                                     s->timeout_ms, on, &c->why);

	if (result != SASLAUTHD_WRONG || local.n == name.n)
		return result;
	return login_saslauthd(s->saslauthd, local, secret, c->protocol, c->client, s->timeout_ms, on, &c->why);
}

static enum check_result verify_with_saslauthd(struct login_check *c, struct worker *on)
{
	const enum saslauthd_result result = ask_saslauthd(c, on);

	if (result == SASLAUTHD_UNAVAILABLE)
		return CHECK_UNAVAILABLE;
	return result == SASLAUTHD_RIGHT ? CHECK_RIGHT : CHECK_WRONG;
}

static enum check_result verify_sign_on(struct login_check *c, struct worker *on)
{
	return check_of(sign_on_verify(c->service, buffer_bytes(&c->secret), on, &c->user, &c->why));
}

static enum check_result verify_token(struct login_check *c, struct worker *on)
{
	return check_of(
		oauth_ask(c->service->oauth, buffer_bytes(&c->secret), on, &c->user, &c->token_ends_s, &c->why));
}

static enum check_result verify_with_file(struct login_check *c, struct worker *on)
{
	return users_verify(c->service->users, buffer_bytes(&c->name), buffer_bytes(&c->secret)) ? CHECK_RIGHT
	                                                                                         : CHECK_WRONG;
}

static enum check_result verify_hash(struct login_check *c, struct worker *on)
{
	const struct bytes hash = buffer_bytes(&c->hash), password = buffer_bytes(&c->secret);
	enum password_match match;

	/* A client opens several connections together, and only the first has to pay. */
	if (login_cache_has(c->service->cache, hash, password))
		return CHECK_RIGHT;
	match = password_hash_verify(hash, password, &c->why);
	if (match != PASSWORD_RIGHT)
		return match == PASSWORD_WRONG ? CHECK_WRONG : CHECK_UNAVAILABLE;
	login_cache_add(c->service->cache, hash, password);
	return CHECK_RIGHT;
}

/* Takes as long as a wrong password. */
static enum check_result verify_decoy(struct login_check *c, struct worker *on)
{
	if (c->hash.n > 0)
		(void)password_hash_verify(buffer_bytes(&c->hash), buffer_bytes(&c->secret), NULL);
	else
		(void)verify_with_file(c, on);
	return CHECK_WRONG;
}

static void run(struct work_item *w, struct worker *on)
{
	struct login_check *c = (struct login_check *)w;

	c->result = c->is_dropped ? CHECK_UNAVAILABLE : c->job(c, on);
}

static void free_check(struct login_check *c)
{
	login_wipe(&c->secret);
	login_wipe(&c->hash);
	buffer_fini(&c->name);
	buffer_fini(&c->user);
	free(c);
}

static void done(struct work_item *w, bool was_run)
{
	struct login_check *c = (struct login_check *)w;
	struct login *l = c->login;

	if (!was_run) {
		c->result = CHECK_UNAVAILABLE;
		(void)fault_set(&c->why, FAULT_TRANSIENT, "too many others are waiting for an answer");
	}
	if (l != NULL) {
		l->check = NULL;
		l->token_ends_s = c->token_ends_s;
		login_checked(l, c->result, buffer_bytes(&c->user), &c->why);
	}
	free_check(c);
}

void login_check_drop(struct login *l)
{
	if (l->check == NULL)
		return;
	l->check->login = NULL;
	l->check->is_dropped = true;
	l->check = NULL;
}

/* Each of the operator's accounts has a share of its own. Within a domain the addresses take turns, because a client
 * can invent names; behind a trusted address the names do. */
static uint64_t share_of_check(const struct login *l, const struct sasl_question *q)
{
	const struct config *c = l->service->config;
	const struct bytes owner = l->address.n > 0 ? bytes_make(l->address.bytes, l->address.n) : q->name;

	if (q->kind == SASL_TOKEN)
		return fair_key_in(BYTES_LIT("(tokens)"), owner);
	if (login_is_special(l->service, q->name) && !login_cluster_applies(l, q->name))
		return fair_key_in(user_name_short(c, q->name), owner);
	return check_share_key(c, q->name, owner);
}

static enum check_result ask(struct login *l, struct workers *whom, check_job_fn *job, const struct sasl_question *q,
                             struct bytes hash, struct fault *why)
{
	struct login_service *s = l->service;
	const uint64_t wait_ms = s->timeout_ms * (whom == s->user_hashers ? HASH_WAIT_TIMEOUTS : 1);
	struct login_check *c = must_calloc(1, sizeof(*c));

	c->item = (struct work_item){ .run = run,
		                      .done = done,
		                      .loop = conn_loop(l->conn),
		                      .until_ms = clock_mono_ms() + wait_ms,
		                      .share = share_of_check(l, q) };
	c->service = s;
	c->login = l;
	c->protocol = l->class->protocol;
	(void)snprintf(c->client, sizeof(c->client), "%.*s", BYTES_FMT(net_address_host(bytes_of(login_peer(l)))));
	c->job = job;
	buffer_add(&c->hash, hash);
	buffer_add(&c->name, q->name);
	buffer_add(&c->secret, q->secret);
	l->check = c;
	if (workers_add(whom, &c->item))
		return CHECK_WAITS;
	l->check = NULL;
	free_check(c);
	(void)fault_set(why, FAULT_TRANSIENT, "too many others are waiting for an answer");
	return CHECK_UNAVAILABLE;
}

struct refreshing {
	struct work_item item;
	struct oauth *oauth;
};

static void run_refresh(struct work_item *w, struct worker *on)
{
	oauth_refresh(((struct refreshing *)w)->oauth, on);
}

static void done_refresh(struct work_item *w, bool was_run)
{
	if (!was_run)
		oauth_refresh(((struct refreshing *)w)->oauth, NULL);
	free(w);
}

/* The keys are old: have them asked for, while they are used. */
static void refresh(struct login_service *s)
{
	struct refreshing *r = must_calloc(1, sizeof(*r));

	r->item = (struct work_item){
		.run = run_refresh, .done = done_refresh, .loop = loop_current(), .until_ms = UINT64_MAX
	};
	r->oauth = s->oauth;
	if (!workers_add(s->workers, &r->item))
		done_refresh(&r->item, false);
}

static enum check_result check_token(struct login *l, const struct sasl_question *q, struct buffer *name_r,
                                     struct fault *why)
{
	struct login_service *s = l->service;
	enum oauth_result result;

	if (oauth_is_due(s->oauth))
		refresh(s);
	if (l->sign_on_problem != NULL)
		return ask(l, s->workers, verify_sign_on, q, BYTES_NONE, why);
	result = oauth_check(s->oauth, q->secret, name_r, &l->token_ends_s, why);
	return result == OAUTH_ASK ? ask(l, s->workers, verify_token, q, BYTES_NONE, why) : check_of(result);
}

/* ---- the sources of passwords ---- */

static enum check_result ask_hasher(struct login *l, check_job_fn *job, const struct sasl_question *q,
                                    struct bytes hash, struct fault *why)
{
	const bool is_reserved = hash.n == 0 && !login_cluster_applies(l, q->name);

	return ask(l, is_reserved ? l->service->hashers : l->service->user_hashers, job, q, hash, why);
}

enum check_result login_check_hash(struct login *l, const struct sasl_question *q, struct bytes hash, struct fault *why)
{
	if (login_cache_has(l->service->cache, hash, q->secret))
		return CHECK_RIGHT;
	return ask_hasher(l, verify_hash, q, hash, why);
}

static enum check_result check_cluster(struct login *l, const struct sasl_question *q, struct fault *why)
{
	struct buffer hash = { 0 };
	enum check_result result = CHECK_UNKNOWN;

	if (!login_cluster_find(l, q->name, q->secret, &hash, why))
		result = CHECK_UNAVAILABLE;
	else if (l->proof.app_password[0] != '\0')
		result = CHECK_RIGHT;
	else if (hash.n > 0)
		result = login_check_hash(l, q, buffer_bytes(&hash), why);
	login_wipe(&hash);
	return result;
}

static enum check_result check_file(struct login *l, const struct sasl_question *q, struct fault *why)
{
	struct users_key key;
	const enum certainty is_void = users_lookup(l->service->users, q->name, &key)
	                                       ? login_cluster_has_imported(l, q->name, &key, why)
	                                       : CERTAIN_YES;

	OPENSSL_cleanse(&key, sizeof(key));
	if (is_void != CERTAIN_NO)
		return is_void == CERTAIN_YES ? CHECK_UNKNOWN : CHECK_UNAVAILABLE;
	if (users_was_verified(l->service->users, q->name, q->secret))
		return CHECK_RIGHT;
	return ask_hasher(l, verify_with_file, q, BYTES_NONE, why);
}

/* Whoever had a daemon's name in saslauthd could act as any user. */
static enum check_result check_saslauthd(struct login *l, const struct sasl_question *q, struct fault *why)
{
	struct login_service *s = l->service;

	if (s->saslauthd == NULL || q->secret.n == 0 || auth_is_daemon(s->config, q->name))
		return CHECK_UNKNOWN;
	return ask(l, s->workers, verify_with_saslauthd, q, BYTES_NONE, why);
}

/* The first source that does not return CHECK_UNKNOWN decides. */
static const struct password_source {
	const char *name; /* in the log */
	enum check_result (*check)(struct login *l, const struct sasl_question *q, struct fault *why);
	bool is_external;
} password_sources[] = {
	{ LOGIN_SOURCE_CLUSTER, check_cluster, false },
	{ LOGIN_SOURCE_FILE, check_file, false },
	{ "account_source", login_source_check, true },
	{ "saslauthd", check_saslauthd, true },
};

/* Such a secret may be valid elsewhere in Roost, and another service would count it towards a lockout. */
static bool is_own_credential(const struct login *l, const struct sasl_question *q)
{
	return api_token_id(q->secret).n > 0 || bytes_starts(q->secret, BYTES_LIT(WEBMAIL_TICKET_PREFIX)) ||
	       bytes_starts(q->secret, BYTES_LIT(TICKET_PASSWORD_PREFIX)) ||
	       (app_password_looks_generated(q->secret) && login_cluster_has_had_app_password(l, q->name));
}

/* False with WHY: NAME may exist although this daemon does not find it. */
static bool can_refuse_name(const struct login *l, struct bytes name, struct fault *why)
{
	return !login_cluster_applies(l, name) ||
	       (login_cluster_check_complete(why) &&
	        (!naming_misreads(l->service->config, name) || fault_set(why, FAULT_TRANSIENT, NAMING_DEFERRAL_TEXT)));
}

enum check_result login_check_unknown_user(struct login *l, const struct sasl_question *q, struct fault *why)
{
	struct buffer decoy = { 0 };
	enum check_result result;

	if (!can_refuse_name(l, q->name, why))
		return CHECK_UNAVAILABLE;
	if (l->service->is_for_people && !login_cluster_applies(l, q->name) &&
	    login_cluster_has_password(l->service, q->name))
		log_event(
			LOG_WARNING, "login.cluster.ignored", LOG_BYTES("user", q->name),
			LOG_STR("why",
		                "this name has special rights, so it needs a line in users_file: run `roost user add`"));
	login_cluster_decoy(l, q->name, &decoy);
	result = ask_hasher(l, verify_decoy, q, buffer_bytes(&decoy), why);
	login_wipe(&decoy);
	return result;
}

enum check_result login_check(struct login *l, const struct sasl_question *q, struct buffer *name_r, struct fault *why)
{
	if (q->kind == SASL_TOKEN)
		return check_token(l, q, name_r, why);
	for (size_t i = 0; i < sizeof(password_sources) / sizeof(password_sources[0]); i++) {
		enum check_result result;

		if (password_sources[i].is_external && is_own_credential(l, q))
			break;
		l->proof = (struct login_proof){ .source = password_sources[i].name };
		result = password_sources[i].check(l, q, why);
		if (result != CHECK_UNKNOWN)
			return result;
	}
	return login_check_unknown_user(l, q, why);
}

/* SCRAM sends the iterations before any proof, so those of unknown names must vary as those of real users do. */
static void imitate_cluster_key(const struct login *l, struct bytes name, struct users_key *fake)
{
	struct buffer decoy = { 0 };
	struct users_key real;

	login_cluster_decoy(l, name, &decoy);
	if (password_hash_scram_key(buffer_bytes(&decoy), &real))
		fake->iterations = real.iterations;
	OPENSSL_cleanse(&real, sizeof(real));
	login_wipe(&decoy);
}

bool login_find_key(void *arg, struct bytes name, struct users_key *key_r)
{
	struct login *l = arg;
	struct buffer hash = { 0 };
	bool is_known = users_lookup_or_fake(l->service->users, name, key_r);

	l->proof = (struct login_proof){ .source = LOGIN_SOURCE_CLUSTER };
	if (!login_cluster_find(l, name, BYTES_NONE, &hash, NULL)) {
		/* A restricted backend cannot decrypt the hash, but it refuses users anyway. */
		l->proof.is_undecided = login_door_admits_name(l, name, NULL);
		return false;
	}
	if (hash.n > 0) {
		is_known = password_hash_scram_key(buffer_bytes(&hash), key_r);
	} else {
		const enum certainty is_void = is_known ? login_cluster_has_imported(l, name, key_r, NULL)
		                                        : CERTAIN_YES;

		l->proof = (struct login_proof){ .source = LOGIN_SOURCE_FILE };
		is_known = is_void == CERTAIN_NO;
		l->proof.is_undecided = is_void == NOT_KNOWN_YET || (!is_known && !can_refuse_name(l, name, NULL));
	}
	if (!is_known && !on_demand_is_active())
		imitate_cluster_key(l, name, key_r);
	login_wipe(&hash);
	return is_known;
}
