/* fe_srs.c - rewrites and restores envelope senders. The key is created when the site first needs it. */
#include "fe_srs.h"

#include <sys/random.h>

#include "clock.h"
#include "fe_address_target.h"
#include "fe_map_private.h"
#include "naming.h"
#include "registry.h"
#include "runner.h"
#include "site_domain.h"
#include "srs.h"

#define SRS_KEY_SIZE 32

static atomic_bool is_srs_key_wanted;

static struct bytes srs_domain(const struct config *config)
{
	return bytes_of(site_domain_of(config));
}

/* The key is lent by T, and is empty if there is none. */
static struct srs_site read_srs_site(struct registry_txn *t, const struct config *config)
{
	struct srs_site site = fe_site_key(t);

	site.domain = srs_domain(config);
	site.now = (uint64_t)clock_wall_s();
	return site;
}

/* The same for decoding ADDRESS, whose hash does not cover its domain. */
static struct srs_site read_srs_site_at(struct registry_txn *t, const struct config *config, struct bytes address)
{
	struct srs_site site = read_srs_site(t, config);

	site.domain = address_split(address).domain;
	return site;
}

static bool create_srs_key(void *arg, struct registry_txn *t, struct fault *why)
{
	uint8_t random[SRS_KEY_SIZE];
	struct buffer hex = { 0 };

	if (registry_get(t, SITE_RECORDS, BYTES_LIT(SRS_RECORD)) != NULL)
		return true;
	if (getrandom(random, sizeof(random), 0) != (ssize_t)sizeof(random))
		return fault_set(why, FAULT_OPERATOR, "the system provides no random numbers");
	buffer_add_hex(&hex, bytes_make(random, sizeof(random)));
	registry_set_text(registry_edit(t, SITE_RECORDS, BYTES_LIT(SRS_RECORD)), "key", buffer_bytes(&hex));
	buffer_fini(&hex);
	return true;
}

static void ensure_srs_key(struct runner_job *job)
{
	if (is_srs_key_wanted)
		runner_update(job, create_srs_key, NULL, NULL);
}

struct runner_job fe_srs_job = {
	.name = "srs-key",
	.processes = RUNS_IN_FRONTEND,
	.run = ensure_srs_key,
	.keeps_retry_pause = true,
};

void fe_srs_request_key(struct registry_txn *t)
{
	if (!registry_can_update() || !accounts_are_kept(t))
		return;
	is_srs_key_wanted = true;
	runner_wake_now(&fe_srs_job);
	on_demand_count_miss();
}

static enum fe_address_result await_srs_key(struct fe_lookup *l, struct registry_txn *t)
{
	fe_srs_request_key(t);
	return fe_address_defer(l, "the key for forwarded mail is not available yet, try again later");
}

enum fe_address_result fe_map_srs(struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	enum fe_address_result result = FE_ADDRESS_UNKNOWN;
	struct buffer sender = { 0 }, rewritten = { 0 };
	struct registry_txn *t;
	struct srs_site site;

	if (srs_domain(l->fe->config).n == 0)
		return fe_address_defer(l, "forwarded mail needs the key defaultdomain");
	if (naming_misreads(l->fe->config,
	                    bytes_of(arena_printf(&l->arena, "@%.*s", BYTES_FMT(srs_domain(l->fe->config))))))
		return fe_address_defer(l, NAMING_DEFERRAL_TEXT);
	fe_srs_restore_sender(l->fe->config, key, &sender);
	t = registry_read();
	site = read_srs_site(t, l->fe->config);
	if (site.key.n == 0)
		result = await_srs_key(l, t);
	else if (srs_encode(&site, buffer_bytes(&sender), &rewritten) &&
	         lmtp_address_write(value, buffer_bytes(&rewritten)))
		result = FE_ADDRESS_FOUND;
	registry_end(&t);
	buffer_fini(&sender);
	buffer_fini(&rewritten);
	return result;
}

enum fe_address_result fe_map_srs_domain(struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	buffer_add(value, srs_domain(l->fe->config));
	return FE_ADDRESS_FOUND;
}

/* Before or during a move of the site, its frontends have rewritten senders into another of its domains. Only a valid
 * hash counts there, so that the addresses of other forwarders still reach a catch-all. */
static bool is_from_other_site_domain(const struct config *config, struct bytes address)
{
	struct registry_txn *t = registry_read();
	const struct srs_site site = read_srs_site_at(t, config, address);
	struct buffer sender = { 0 };
	const bool is_own = address_domain_is_ours(t, config, address_split(address).domain) &&
	                    srs_decode(&site, address, &sender) != SRS_FORGED;

	registry_end(&t);
	buffer_fini(&sender);
	return is_own;
}

bool fe_srs_is_reserved(const struct config *config, struct bytes address)
{
	if (!srs_has_prefix(address, address_split(address).domain))
		return false;
	if (srs_has_prefix(address, srs_domain(config)))
		return true;
	if (srs_has_prefix(address, bytes_of(config_string(config, "defaultdomain"))))
		return true;
	return is_from_other_site_domain(config, address);
}

enum fe_address_result fe_srs_resolve(struct fe_lookup *l, struct bytes address, struct buffer *value)
{
	struct registry_txn *t = registry_read();
	const struct srs_site site = read_srs_site_at(t, l->fe->config, address);
	enum fe_address_result result = FE_ADDRESS_UNKNOWN;
	struct buffer sender = { 0 };

	if (site.key.n == 0 && !registry_is_certain(t, REGISTRY_TO_DESTROY))
		result = fe_address_defer(l, "the key for forwarded mail is not known here yet, try again later");
	else if (srs_decode(&site, address, &sender) == SRS_VALID && lmtp_address_write(value, buffer_bytes(&sender)))
		result = FE_ADDRESS_FOUND;
	registry_end(&t);
	buffer_fini(&sender);
	return result;
}

void fe_srs_restore_sender(const struct config *config, struct bytes sender, struct buffer *to)
{
	enum srs_result result = SRS_FORGED;

	if (fe_srs_is_reserved(config, sender)) {
		struct registry_txn *t = registry_read();
		const struct srs_site site = read_srs_site_at(t, config, sender);

		result = srs_decode(&site, sender, to);
		registry_end(&t);
	}
	if (result == SRS_FORGED)
		buffer_add(to, sender);
}
