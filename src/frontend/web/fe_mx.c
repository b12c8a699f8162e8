/* fe_mx.c - the MTA is assumed to present the frontend's certificates, as setup and deploy-certificate arrange. */
#include "fe_mx.h"

#include <pthread.h>
#include <stdio.h>

#include "account.h"
#include "domain.h"
#include "mx_hosts.h"
#include "registry.h"
#include "role.h"
#include "tls_public.h"
#include "words.h"

struct mx_facts {
	char name[DOMAIN_MAX_LENGTH + 1]; /* empty: this frontend is no MX */
	struct tls_public_facts certificate;
};

/* A process has one frontend. */
static struct {
	atomic_bool has_begun;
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

static struct mx_host mx_host_of(const struct mx_facts *f)
{
	return (struct mx_host){ f->name, f->certificate.key_digest, f->certificate.trusted_until_s };
}

static bool write_mx_record(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct frontend *fe = arg;
	const struct mx_facts facts = current_mx_facts();
	const struct mx_host host = mx_host_of(&facts);

	mx_hosts_write(t, bytes_of(fe->name), &host);
	return !registry_has_failed(t, why);
}

/* This also repairs the record after a lost connection, a restore, or `roost frontend forget`. A process that is being
 * replaced leaves it to its successor. Any thread. */
static void check_mx_record(void *arg, struct bytes changed)
{
	struct frontend *fe = arg;
	const struct mx_facts facts = current_mx_facts();
	const struct mx_host host = mx_host_of(&facts);
	struct registry_txn *t;
	bool differs;

	if (!registry_is_current() || role_is_draining(fe->role))
		return;
	t = registry_read();
	differs = !mx_hosts_is_recorded(t, bytes_of(fe->name), &host) && accounts_are_kept(t);
	registry_end(&t);
	if (differs)
		registry_update(write_mx_record, NULL, fe);
}

void fe_mx_examine(struct frontend *fe)
{
	const struct bytes hosts = config_words(fe->config, "mx_hosts");
	const char *name = config_string(fe->config, "advertised_host");
	struct mx_facts facts = { 0 };

	if (name == NULL || !words_have(hosts, bytes_of(name)))
		name = config_string(fe->config, "public_name");
	if (name != NULL && words_have(hosts, bytes_of(name)) && tls_public_examine(fe->tls, name, &facts.certificate))
		(void)snprintf(facts.name, sizeof(facts.name), "%s", name);
	(void)pthread_mutex_lock(&own_mx.lock);
	own_mx.facts = facts;
	(void)pthread_mutex_unlock(&own_mx.lock);
	if (own_mx.has_begun)
		check_mx_record(fe, BYTES_NONE);
}

void fe_mx_begin(struct frontend *fe)
{
	own_mx.has_begun = true;
	registry_watch(MX_RECORDS, check_mx_record, fe);
	registry_watch(SITE_RECORDS, check_mx_record, fe);
}
