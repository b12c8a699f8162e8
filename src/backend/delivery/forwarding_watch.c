/* forwarding_watch.c - the job that finds the users who forward to more addresses than the limits allow. With the
 * default limits it reads nothing. */
#include "forwarding_watch.h"

#include <pthread.h>

#include "account_rules.h"
#include "json.h"
#include "registry.h"
#include "user_rules.h"

#define MAX_LISTED_FORWARDERS 100
#define FORWARDER_SEARCH_DELAY_MS 3000
/* Users are also renamed, moved and deleted, which does not change their rules. */
#define FORWARDER_SEARCH_INTERVAL_MS 60000

struct forwarder_list {
	uint64_t term;
	size_t limit, count;
	struct buffer names; /* JSON strings, separated by commas */
};

struct forwarder_search {
	const struct backend *backend;
	struct registry_txn *txn;
	struct forwarder_list found;
};

static pthread_mutex_t stopped_forwarders_lock = PTHREAD_MUTEX_INITIALIZER;
static struct forwarder_list stopped_forwarders;

/* With `user_forwarding: no`, the operator has stopped all forwarding on purpose. */
static bool may_stop_forwarding(const struct backend *b)
{
	return config_switch(b->cfg, "user_forwarding") && user_rules_policy(b).max_addresses < MAX_FORWARD_ADDRESSES;
}

static bool examine_forwarder(void *arg, struct bytes id, struct bytes record)
{
	struct forwarder_search *s = arg;
	struct account account;

	if (!REGISTRY_RAW_HAS(record, "forward", "["))
		return true;
	if (forwarding_from_record(registry_peek(s->txn, RULES_RECORDS, id)).count <= s->found.limit)
		return true;
	if (!account_by_id(s->txn, id, &account) || account.state != ACCOUNT_ACTIVE)
		return true;
	if (!bytes_equal_nocase_str(bytes_of(s->backend->server), account.server))
		return true;
	if (s->found.count++ < MAX_LISTED_FORWARDERS) {
		json_sep(&s->found.names);
		json_add_text(&s->found.names, bytes_of(account.name));
	}
	return true;
}

static bool find_stopped_forwarding(struct task *t)
{
	struct forwarder_search s = {
		.backend = t->backend,
		.found = { .term = background_term(), .limit = user_rules_policy(t->backend).max_addresses },
	};

	if (may_stop_forwarding(t->backend)) {
		s.txn = registry_read();
		registry_list_raw(s.txn, RULES_RECORDS, BYTES_NONE, BYTES_NONE, examine_forwarder, &s);
		registry_end(&s.txn);
	}
	(void)pthread_mutex_lock(&stopped_forwarders_lock);
	buffer_fini(&stopped_forwarders.names);
	stopped_forwarders = s.found;
	(void)pthread_mutex_unlock(&stopped_forwarders_lock);
	return true;
}

static uint64_t forwarder_search_interval_ms(const struct backend *b)
{
	return may_stop_forwarding(b) ? FORWARDER_SEARCH_INTERVAL_MS : 0;
}

struct background_job forwarding_watch = {
	.name = "forwarding-watch",
	.run = find_stopped_forwarding,
	.on_new_term = true,
	.on_records = RULES_RECORDS,
	.delay_ms = FORWARDER_SEARCH_DELAY_MS,
	.interval_ms = forwarder_search_interval_ms,
};

void forwarding_watch_status_json(struct buffer *to)
{
	const struct forwarder_list *list = &stopped_forwarders;
	const uint64_t term = background_term();

	(void)pthread_mutex_lock(&stopped_forwarders_lock);
	if (list->count > 0 && term != 0 && list->term == term) {
		json_key(to, "stopped_forwarding");
		buffer_addf(to, "{\"limit\":%zu,\"count\":%zu,\"names\":[%.*s]}", list->limit, list->count,
		            BYTES_FMT(buffer_bytes(&list->names)));
	}
	(void)pthread_mutex_unlock(&stopped_forwarders_lock);
}
