/* domain_usage.c - each server writes only its own records, so their updates never conflict. */
#include "domain_usage.h"

#include "names.h"
#include "registry.h"
#include "user_name.h"

struct usage_sum {
	struct bytes server;
	struct domain_usage usage;
};

struct bytes domain_usage_domain(struct bytes name)
{
	return bytes_sub(name, 0, bytes_find(name, '/'));
}

static bool is_of_server(struct bytes name, struct bytes server)
{
	return bytes_equal_nocase(bytes_from(name, domain_usage_domain(name).n + 1), server);
}

static bool add_record(void *arg, struct bytes name, const json_t *record)
{
	struct usage_sum *sum = arg;
	struct domain_bytes *total = is_of_server(name, sum->server) ? &sum->usage.here : &sum->usage.elsewhere;

	total->mail += json_get_number(record, "bytes");
	total->hidden += json_get_number(record, "hidden_bytes");
	sum->usage.servers++;
	return true;
}

static void add_record_name(struct bytes domain, struct bytes server, struct buffer *to)
{
	buffer_addf(to, "%.*s/", BYTES_FMT(domain));
	user_name_lower(server, to);
}

struct domain_usage domain_usage_read(struct registry_txn *t, struct bytes domain, struct bytes server)
{
	const json_t *record = registry_peek(t, DOMAIN_RECORDS, domain);
	struct usage_sum sum = { server,
		                 { .is_limited = json_object_get(record, "quota_kb") != NULL,
		                   .limit_kb = json_get_number(record, "quota_kb") } };
	struct buffer prefix = { 0 };

	add_record_name(domain, BYTES_NONE, &prefix);
	registry_list(t, USAGE_RECORDS, buffer_bytes(&prefix), BYTES_NONE, add_record, &sum);
	buffer_fini(&prefix);
	return sum.usage;
}

bool domain_of_mailbox(const struct config *config, struct bytes name, struct buffer *to)
{
	const size_t end = bytes_find(name, '!');

	if (names_is_deleted(name, NULL, NULL) || names_is_moving(name))
		return false;
	return domain_normalize(end < name.n ? bytes_sub(name, 0, end) : domain_of_user(config, BYTES_NONE), to, NULL);
}

bool domain_quota_is_shared(const struct config *config, struct bytes a, struct bytes b)
{
	struct registry_txn *t = registry_read();
	struct buffer of_a = { 0 }, of_b = { 0 };
	const bool is_shared = domain_of_mailbox(config, a, &of_a) && domain_of_mailbox(config, b, &of_b) &&
	                       bytes_equal(buffer_bytes(&of_a), buffer_bytes(&of_b)) &&
	                       json_object_get(domain_find(t, buffer_bytes(&of_a)), "quota_kb") != NULL;

	buffer_fini(&of_a);
	buffer_fini(&of_b);
	registry_end(&t);
	return is_shared;
}

void domain_set_quota(struct registry_txn *t, struct bytes domain, const uint64_t *limit_kb)
{
	json_t *record = registry_edit(t, DOMAIN_RECORDS, domain);

	/* 0 is a limit, so registry_set_number() does not fit. */
	if (limit_kb != NULL)
		(void)json_object_set_new(record, "quota_kb", json_integer((json_int_t)*limit_kb));
	else
		(void)json_object_del(record, "quota_kb");
}

void domain_usage_write(struct registry_txn *t, struct bytes domain, struct bytes server, struct domain_bytes bytes)
{
	struct buffer name = { 0 };
	json_t *record;

	add_record_name(domain, server, &name);
	record = registry_edit(t, USAGE_RECORDS, buffer_bytes(&name));
	registry_set_number(record, "bytes", bytes.mail);
	registry_set_number(record, "hidden_bytes", bytes.hidden);
	if (bytes.mail + bytes.hidden == 0)
		registry_remove(t, USAGE_RECORDS, buffer_bytes(&name));
	buffer_fini(&name);
}

struct removal {
	struct registry_txn *txn;
	struct bytes server;
	size_t count;
};

static bool remove_record(void *arg, struct bytes name, const json_t *record)
{
	struct removal *r = arg;

	if (is_of_server(name, r->server)) {
		registry_remove(r->txn, USAGE_RECORDS, name);
		r->count++;
	}
	return r->count < REGISTRY_MAX_KEYS;
}

bool domain_usage_forget(struct registry_txn *t, struct bytes server)
{
	struct removal r = { t, server, 0 };

	registry_list(t, USAGE_RECORDS, BYTES_NONE, BYTES_NONE, remove_record, &r);
	return r.count == REGISTRY_MAX_KEYS;
}
