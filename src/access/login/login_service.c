/* login_service.c - from the configuration to the gate, the issuer and saslauthd. */
#include "login_service.h"

#include <stdlib.h>
#include <sys/random.h>

#include "alloc.h"
#include "clock.h"
#include "conn_limits.h"
#include "groups_problems.h"
#include "guess_table.h"
#include "json.h"
#include "log.h"
#include "login_cache.h"
#include "login_counts.h"
#include "login_private.h"
#include "login_secret.h"
#include "metric.h"
#include "password_hash.h"
#include "policy.h"
#include "separation.h"
#include "ticket_key.h"
#include "user_name.h"
#include "writers.h"

#define MAX_SHARED_HASHERS 8

/* What a refused client is told beside the status (RFC 7628 section 3.2.2). */
static char *error_of(const struct config *c)
{
	const char *discovery = config_string(c, "oauth_discovery_url");
	struct buffer text = { 0 }, scopes = { 0 };
	struct bytes word;
	char *copy;

	for (size_t i = 0; config_word(c, "oauth_scope", i, &word); i++) {
		buffer_add_str(&scopes, i == 0 ? "" : " ");
		buffer_add(&scopes, word);
	}
	if (scopes.n > 0)
		json_key_string(&text, "scope", buffer_bytes(&scopes));
	if (discovery != NULL)
		json_key_string(&text, "openid-configuration", bytes_of(discovery));
	copy = bytes_to_str(buffer_bytes(&text));
	buffer_fini(&text);
	buffer_fini(&scopes);
	return copy;
}

/* One domain's hashes leave a core to the loops and to the other domains. */
static struct workers *start_user_hashers(struct fault *why)
{
	const size_t cores = writers_cores();
	const size_t shared = cores > MAX_SHARED_HASHERS ? MAX_SHARED_HASHERS : cores > 1 ? cores - 1 : 1;

	return workers_start(shared, (shared + 1) / 2, why);
}

static struct guess_count *export_guesses(void *table, bool if_changed, size_t *n_r)
{
	const uint64_t now_ms = clock_mono_ms();

	return !if_changed || guess_table_has_changes(table, now_ms) ? guess_table_export(table, now_ms, n_r) : NULL;
}

static bool open_checks(struct login_service *s, int exported_cache, struct fault *why)
{
	const struct config *c = s->config;

	s->offers_tokens = oauth_is_wanted(c);
	s->groups = groups_open(c, why);
	if (s->groups == NULL || has_login_process(c))
		return s->groups != NULL;
	if (password_iterations(c) < config_number(c, "password_iterations"))
		log_event(LOG_INFO, "login.hashes.cheap",
		          LOG_STR("why", "ROOST_CHEAP_HASHES is set, which is only for tests"));
	s->cache = login_cache_new(exported_cache);
	s->guesses = guess_table_new(s->throttle);
	guess_counts_start(export_guesses, s->guesses);
	s->user_hashers = start_user_hashers(why);
	if (s->user_hashers == NULL)
		return false;
	if (s->offers_tokens && (s->oauth = oauth_open(c, why)) == NULL)
		return false;
	if (bytes_equal_str(bytes_of(config_string(c, "sasl_pwcheck_method")), "saslauthd"))
		s->saslauthd = config_string(c, "sasl_saslauthd_path");
	if (s->oauth == NULL && s->saslauthd == NULL)
		return true;
	s->workers = workers_start((size_t)config_number(c, "login_check_threads"), 0, why);
	return s->workers != NULL;
}

static struct throttle_options throttle_options_of(const struct config *c)
{
	return (struct throttle_options){ .delay_ms = config_number(c, "login_delay_ms"),
		                          .delay_max_ms = config_number(c, "login_delay_max_ms"),
		                          .forget_ms = config_number(c, "login_forget_s") * 1000,
		                          .max_addresses = (size_t)config_number(c, "login_max_addresses"),
		                          .trusted = c };
}

bool login_service_check(const struct config *c, struct fault *why)
{
	const struct throttle_options go = throttle_options_of(c);
	struct throttle *g;
	bool ok;

	if (config_string(c, "tls_login_ca_file") != NULL && config_string(c, "tls_server_cert") == NULL)
		return config_fault(c, "tls_login_ca_file", why, "needs tls_server_cert and tls_server_key");
	if (!groups_check(c, why) || !ticket_key_check_config(c, why) || !login_secret_check_config(c, why))
		return false;
	g = throttle_new(&go, why);
	ok = g != NULL;
	throttle_free(&g);
	return ok;
}

static void take_config(struct login_service *s)
{
	const struct config *c = s->config;

	s->max_failures = (unsigned)config_number(c, "login_max_failures");
	s->timeout_ms = config_number(c, "login_check_timeout_ms");
	s->logs_logins = s->is_for_people && config_switch(c, "log_logins");
	s->wants_certificates = config_string(c, "tls_login_ca_file") != NULL;
	s->name_is_email = bytes_equal_str(bytes_of(config_string(c, "tls_login_name")), "email");
}

struct login_service *login_service_open(const struct config *c, struct users *users, bool for_people,
                                         int exported_cache, struct fault *why)
{
	const struct throttle_options go = throttle_options_of(c);
	struct login_service *s = must_calloc(1, sizeof(*s));

	s->config = c;
	s->users = users;
	s->is_for_people = for_people;
	s->by_address = conn_tally_new();
	s->by_user = conn_tally_new();
	take_config(s);
	s->oauth_error = error_of(c);
	if (getrandom(s->secret, sizeof(s->secret), 0) != sizeof(s->secret))
		abort();
	s->throttle = login_service_check(c, why) ? throttle_new(&go, why) : NULL;
	s->all_guesses = guess_table_new(s->throttle);
	if (s->throttle != NULL)
		s->hashers = workers_start(1, 1, why);
	if (s->hashers == NULL || (for_people && !open_checks(s, exported_cache, why)))
		login_service_close(&s);
	return s;
}

int login_service_export_cache(const struct login_service *s)
{
	return s != NULL && s->cache != NULL ? login_cache_export(s->cache) : -1;
}

const struct acl_groups *login_service_groups(const struct login_service *s)
{
	return groups_for_rights(s->groups);
}

struct groups *login_service_group_source(const struct login_service *s)
{
	return s->groups;
}

void login_service_know_mailboxes(struct login_service *s, const struct names_source *source)
{
	s->mailboxes = source;
}

void login_service_know_servers(struct login_service *s, bool (*is_server)(void *arg, const char *name), void *arg)
{
	s->is_server = is_server;
	s->servers_arg = arg;
}

bool login_is_privileged(const struct login_service *s, struct bytes name)
{
	char *text = bytes_to_str(user_name_short(s->config, name));
	const bool is = auth_is_privileged(s->config, name) ||
	                (s->is_server != NULL && s->is_server(s->servers_arg, text));

	free(text);
	return is;
}

bool login_is_special(const struct login_service *s, struct bytes name)
{
	return login_is_privileged(s, name) || user_name_is_listed(s->config, "submitservers", name);
}

void login_service_stop(struct login_service *s)
{
	if (s == NULL)
		return;
	workers_stop(s->workers);
	workers_stop(s->hashers);
	workers_stop(s->user_hashers);
}

void login_service_close(struct login_service **sp)
{
	struct login_service *s = *sp;

	if (s == NULL)
		return;
	*sp = NULL;
	workers_free(&s->workers);
	workers_free(&s->hashers);
	workers_free(&s->user_hashers);
	login_cache_free(&s->cache);
	oauth_close(&s->oauth);
	guess_table_free(&s->guesses);
	guess_table_free(&s->all_guesses);
	throttle_free(&s->throttle);
	conn_tally_free(&s->by_address);
	conn_tally_free(&s->by_user);
	groups_close(&s->groups);
	free(s->oauth_error);
	free(s);
}

void login_service_reload(struct login_service *s)
{
	const struct throttle_options go = throttle_options_of(s->config);
	struct fault why;

	take_config(s);
	if (!throttle_change(s->throttle, &go, &why))
		log_event(LOG_ERROR, "login.networks.refused", LOG_FAULT(&why));
	if (s->oauth != NULL)
		oauth_reload(s->oauth);
}

void login_service_refresh(struct login_service *s)
{
	users_refresh(s->users);
	groups_refresh(s->groups);
}

uint64_t login_service_user_logins(const struct login_service *s)
{
	return s->user_logins;
}

void login_service_lookups_json(struct buffer *to)
{
	groups_problems_json(to);
}

void login_service_refusals_json(struct login_service *s, struct buffer *to)
{
	throttle_status_json(s->throttle, clock_mono_ms(), to);
}

bool login_service_list_or_clear(struct login_service *s, struct bytes address, struct buffer *to, struct fault *why)
{
	struct throttle_address a;

	if (address.n == 0) {
		throttle_list(s->throttle, clock_mono_ms(), to);
		return true;
	}
	if (!throttle_address_parse(address, &a, why))
		return false;
	throttle_clear(s->throttle, &a, clock_mono_ms(), to);
	log_event(LOG_INFO, "login.address.unblocked", LOG_BYTES("address", address));
	return true;
}

uint64_t login_service_refusals(struct login_service *s)
{
	uint64_t total = atomic_load(&s->turned_away);

	for (size_t i = 0; i < REASON_COUNT; i++)
		total += atomic_load(&s->refused[i]);
	return total;
}

void login_service_metrics(struct login_service *s, struct buffer *to)
{
	size_t tokens, keys;

	for (size_t i = 0; i < REASON_COUNT; i++)
		buffer_addf(to, "roost_login_refused_total{reason=\"%s\"} %llu\n", login_reasons[i],
		            (unsigned long long)atomic_load(&s->refused[i]));
	metric_add(to, "roost_login_accepted_total", atomic_load(&s->accepted));
	metric_add(to, "roost_login_turned_away_total", atomic_load(&s->turned_away));
	metric_add(to, "roost_login_unavailable_total", atomic_load(&s->unavailable));
	metric_add(to, "roost_login_slowed_addresses", throttle_count(s->throttle, clock_mono_ms()));
	metric_add(to, "roost_login_slowed_accounts",
	           s->guesses != NULL ? guess_table_paced_names(s->guesses, clock_mono_ms()) : 0);
	metric_add(to, "roost_login_hashes_waiting",
	           workers_waiting(s->hashers) + (s->user_hashers != NULL ? workers_waiting(s->user_hashers) : 0));
	if (s->workers != NULL)
		metric_add(to, "roost_login_checks_waiting", workers_waiting(s->workers));
	if (s->oauth != NULL) {
		oauth_count(s->oauth, &tokens, &keys);
		metric_add(to, "roost_login_tokens_remembered", tokens);
		metric_add(to, "roost_login_token_keys", keys);
	}
}
