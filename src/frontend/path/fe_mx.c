/* fe_mx.c - where the mail path is checked, the record describes the certificate that the MTA was last seen to present.
 * Elsewhere the MTA is assumed to present the frontend's. */
#include "fe_mx.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "account.h"
#include "clock.h"
#include "json.h"
#include "mx_hosts.h"
#include "public_site.h"
#include "registry.h"
#include "role.h"
#include "runner.h"
#include "tls_public.h"
#include "words.h"

#define MX_DEPLOYMENT_MS 20000 /* deploy-certificate reloads the frontend first, and then Postfix */

struct mx_facts {
	char name[FE_MX_NAME_SIZE]; /* empty: this frontend is no MX */
	struct tls_public_facts own, presented;
	bool is_mta_checked, has_seen_mta;
	uint64_t deploying_until_ms;
};

/* A process has one frontend. */
static struct {
	pthread_mutex_t lock; /* guards FACTS */
	struct mx_facts facts;
} own_mx = { .lock = PTHREAD_MUTEX_INITIALIZER };

static struct mx_facts current_mx_facts(void)
{
	struct mx_facts facts;

	(void)pthread_mutex_lock(&own_mx.lock);
	facts = own_mx.facts;
	(void)pthread_mutex_unlock(&own_mx.lock);
	return facts;
}

/* Until the MTA has been seen, the STORED record stays, so that a restart does not change the policy. */
static struct mx_host mx_host_of(const struct mx_facts *f, struct mx_host stored)
{
	const struct tls_public_facts *certificate = f->is_mta_checked ? &f->presented : &f->own;

	if (f->is_mta_checked && !f->has_seen_mta && strcmp(stored.name, f->name) == 0)
		return stored;
	return (struct mx_host){ f->name, certificate->key_digest, certificate->trusted_until_s };
}

static bool is_mx_recorded(const struct mx_facts *f, struct mx_host stored)
{
	const struct mx_host host = mx_host_of(f, stored);

	return strcmp(stored.name, host.name) == 0 && strcmp(stored.key_digest, host.key_digest) == 0 &&
	       stored.trusted_until_s == host.trusted_until_s;
}

static bool is_same_certificate(const struct tls_public_facts *a, const struct tls_public_facts *b)
{
	return strcmp(a->key_digest, b->key_digest) == 0 && a->trusted_until_s == b->trusted_until_s;
}

static bool write_mx_record(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct frontend *fe = arg;
	const struct mx_facts facts = current_mx_facts();
	const struct mx_host stored = mx_hosts_read(t, bytes_of(fe->name)), host = mx_host_of(&facts, stored);

	if (!is_mx_recorded(&facts, stored))
		mx_hosts_write(t, bytes_of(fe->name), &host);
	return !registry_has_failed(t, why);
}

/* This also repairs the record after a lost connection, a restore, or `roost frontend forget`. A process that is being
 * replaced leaves it to its successor. */
static void check_mx_record(struct runner_job *job)
{
	struct frontend *fe = job->arg;
	const struct mx_facts facts = current_mx_facts();
	struct registry_txn *t;
	bool differs;

	if (role_is_draining(fe->role))
		return;
	t = registry_read();
	differs = !is_mx_recorded(&facts, mx_hosts_read(t, bytes_of(fe->name))) && accounts_are_kept(t);
	registry_end(&t);
	if (differs)
		runner_update(job, write_mx_record, NULL, fe);
}

struct runner_job fe_mx_job = {
	.name = "mx-record",
	.processes = RUNS_IN_FRONTEND,
	.run = check_mx_record,
	.on_records = { MX_RECORDS, SITE_RECORDS },
};

void fe_mx_examine(struct frontend *fe)
{
	const struct bytes hosts = config_words(fe->config, "mx_hosts");
	const char *name = public_site_mx_name(fe->config);
	const char *programs = config_string(fe->config, "mail_programs_file");
	struct mx_facts facts = { .is_mta_checked = programs != NULL && access(programs, F_OK) == 0 };

	if (name != NULL && words_have(hosts, bytes_of(name)) && tls_public_examine(fe->tls, name, &facts.own))
		(void)snprintf(facts.name, sizeof(facts.name), "%s", name);
	(void)pthread_mutex_lock(&own_mx.lock);
	if (strcmp(facts.name, own_mx.facts.name) == 0) {
		facts.presented = own_mx.facts.presented;
		facts.has_seen_mta = own_mx.facts.has_seen_mta;
		facts.deploying_until_ms = is_same_certificate(&facts.own, &own_mx.facts.own)
		                                   ? own_mx.facts.deploying_until_ms
		                                   : clock_mono_ms() + MX_DEPLOYMENT_MS;
	}
	own_mx.facts = facts;
	(void)pthread_mutex_unlock(&own_mx.lock);
	runner_wake_now(&fe_mx_job);
}

bool fe_mx_name(char name_r[FE_MX_NAME_SIZE])
{
	const struct mx_facts facts = current_mx_facts();

	memcpy(name_r, facts.name, sizeof(facts.name));
	return name_r[0] != '\0';
}

void fe_mx_observe(const char *name, struct bytes chain)
{
	const struct tls_public_facts presented = tls_public_examine_chain(chain, name);

	(void)pthread_mutex_lock(&own_mx.lock);
	if (strcmp(name, own_mx.facts.name) == 0) {
		own_mx.facts.presented = presented;
		own_mx.facts.is_mta_checked = own_mx.facts.has_seen_mta = true;
	}
	(void)pthread_mutex_unlock(&own_mx.lock);
	runner_wake_now(&fe_mx_job);
}

static bool awaits_mta(const struct mx_facts *f)
{
	return clock_mono_ms() < f->deploying_until_ms && !is_same_certificate(&f->own, &f->presented);
}

bool fe_mx_awaits_mta(void)
{
	const struct mx_facts facts = current_mx_facts();

	return facts.is_mta_checked && awaits_mta(&facts);
}

void fe_mx_json(struct buffer *to)
{
	const struct mx_facts f = current_mx_facts();

	if (f.is_mta_checked && f.has_seen_mta && !awaits_mta(&f) && f.own.trusted_until_s > clock_wall_s() &&
	    f.presented.trusted_until_s == 0)
		json_key_string(to, "untrusted_mx", bytes_of(f.name));
}
