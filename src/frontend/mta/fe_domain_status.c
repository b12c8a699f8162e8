/* fe_domain_status.c - the status is read often, so the domains are counted again only after a change. */
#include "fe_domain_status.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#include "dkim_keys.h"
#include "dkim_secret.h"
#include "domain.h"
#include "fe_part.h"
#include "json.h"
#include "local_account.h"
#include "registry.h"
#include "separation.h"

struct domain_tally {
	size_t count;
	char first[DOMAIN_MAX_LENGTH + 1];
};

struct domain_problems {
	struct domain_tally keyless, unreadable, unencrypted, deleting;
};

struct domain_problem_search {
	const struct config *config;
	struct registry_txn *txn;
	struct domain_problems found;
};

/* A process has one frontend. */
static struct {
	atomic_bool is_outdated;
	pthread_mutex_t lock; /* guards DOMAINS */
	struct domain_problems domains;
} domain_status = { .lock = PTHREAD_MUTEX_INITIALIZER };

static void tally_domain(struct domain_tally *tally, struct bytes domain)
{
	if (tally->count++ == 0)
		(void)snprintf(tally->first, sizeof(tally->first), "%.*s", BYTES_FMT(domain));
}

static void note_encryption_problem(struct domain_problem_search *s, struct bytes domain, const struct dkim_keys *keys)
{
	bool has[DKIM_UNKNOWN_SECRET + 1] = { false };

	for (const struct dkim_key *k = keys->at; k < keys->at + keys->count; k++) {
		if (k->state != DKIM_RETIRED)
			has[dkim_secret_examine(s->config, k)] = true;
	}
	if (has[DKIM_UNKNOWN_SECRET])
		tally_domain(&s->found.unreadable, domain);
	else if (has[DKIM_UNENCRYPTED] && config_is_set(s->config, "dkim_secret"))
		tally_domain(&s->found.unencrypted, domain);
}

static bool note_domain_problem(void *arg, struct bytes domain, const json_t *record)
{
	struct domain_problem_search *s = arg;
	const struct dkim_keys keys = dkim_keys_read(s->txn, domain);

	if (domain_state_of(record) == DOMAIN_DELETING)
		tally_domain(&s->found.deleting, domain);
	else if (dkim_keys_find(&keys, DKIM_ACTIVE) == NULL)
		tally_domain(&s->found.keyless, domain);
	else
		note_encryption_problem(s, domain, &keys);
	return true;
}

static void find_domain_problems(const struct config *c)
{
	struct domain_problem_search s = { .config = c, .txn = registry_read() };

	registry_list(s.txn, DOMAIN_RECORDS, BYTES_NONE, BYTES_NONE, note_domain_problem, &s);
	if (registry_has_failed(s.txn, NULL))
		domain_status.is_outdated = true;
	else
		domain_status.domains = s.found;
	registry_end(&s.txn);
}

static void write_domain_tally(const char *key, const struct domain_tally *tally, struct buffer *to)
{
	if (tally->count == 0)
		return;
	json_key(to, key);
	buffer_add_u8(to, '{');
	json_key_u64(to, "count", tally->count);
	json_key_string(to, "first", bytes_of(tally->first));
	buffer_add_u8(to, '}');
}

/* Append a member for each problem that some domain has. Problems with keys count only if there is a signer. */
static void fe_domain_status_json(struct frontend *fe, struct buffer *to)
{
	const struct config *c = fe->config;
	const bool has_signer = is_login_process(c) ? config_is_set(c, "dkim_signer")
	                                            : local_account_exists(config_string(c, "dkim_signer"));
	struct domain_problems domains;

	(void)pthread_mutex_lock(&domain_status.lock);
	if (registry_can_update() && atomic_exchange(&domain_status.is_outdated, false))
		find_domain_problems(c);
	domains = domain_status.domains;
	(void)pthread_mutex_unlock(&domain_status.lock);
	write_domain_tally("deleting_domains", &domains.deleting, to);
	if (has_signer) {
		write_domain_tally("unsigned_domains", &domains.keyless, to);
		write_domain_tally("unreadable_dkim_keys", &domains.unreadable, to);
		write_domain_tally("unencrypted_dkim_keys", &domains.unencrypted, to);
	}
}

static void outdate_domain_status(void *arg, struct bytes name)
{
	domain_status.is_outdated = true;
}

static bool fe_domain_status_begin(struct frontend *fe, struct fault *why)
{
	registry_watch(DOMAIN_RECORDS, outdate_domain_status, NULL);
	registry_watch(DKIM_RECORDS, outdate_domain_status, NULL);
	return true;
}

static void fe_domain_status_reload(struct frontend *fe)
{
	domain_status.is_outdated = true;
}

const struct fe_part fe_domain_status_part = {
	.processes = FE_IN_BOTH,
	.begin = fe_domain_status_begin,
	.reloaded = fe_domain_status_reload,
	.status_json = fe_domain_status_json,
};
