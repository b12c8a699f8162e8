/* domain_limits.c - checks and maintains the counts of a domain's users and aliases. */
#include "domain_limits.h"

#include "record_labels.h"

static const struct {
	const char *records, *count_field, *max_field;
} domain_items[DOMAIN_ITEMS] = {
	[DOMAIN_USERS] = { ACCOUNT_RECORDS, "users", "max_users" },
	[DOMAIN_ALIASES] = { ALIAS_RECORDS, "aliases", "max_aliases" },
};

static struct domain_limit limit_in_record(const json_t *record, enum domain_item item)
{
	if (json_object_get(record, domain_items[item].max_field) == NULL)
		return (struct domain_limit){ DOMAIN_NO_LIMIT, DOMAIN_NO_LIMIT };
	return (struct domain_limit){ json_get_number(record, domain_items[item].max_field),
		                      json_get_number(record, domain_items[item].count_field) };
}

static const json_t *get_domain_limits(struct registry_txn *t, struct bytes domain)
{
	return domain.n > 0 ? registry_get(t, DOMAIN_LIMIT_RECORDS, domain) : NULL;
}

struct domain_limit domain_limit_read(struct registry_txn *t, struct bytes domain, enum domain_item item)
{
	return limit_in_record(get_domain_limits(t, domain), item);
}

bool domain_check_open(struct registry_txn *t, struct bytes domain, struct fault *why)
{
	return !json_get_flag(get_domain_limits(t, domain), "closed") ||
	       fault_set(why, FAULT_LIMIT, "the domain %.*s is being deleted", BYTES_FMT(domain));
}

bool domain_check_room(struct registry_txn *t, enum domain_item item, struct bytes name, struct fault *why)
{
	const struct bytes domain = domain_in_name(t, name);
	const struct domain_limit limit = domain_limit_read(t, domain, item);

	if (!domain_check_open(t, domain, why))
		return false;
	return limit.max == DOMAIN_NO_LIMIT || limit.count < limit.max ||
	       fault_set(why, FAULT_LIMIT, "the domain %.*s cannot have more %s (limit: %llu)", BYTES_FMT(domain),
	                 domain_items[item].count_field, (unsigned long long)limit.max);
}

bool domain_check_rename(struct registry_txn *t, struct bytes from, struct bytes to, struct fault *why)
{
	return domain_has_name(domain_in_name(t, to), from) || domain_check_room(t, DOMAIN_USERS, to, why);
}

void domain_count_name(struct registry_txn *t, enum domain_item item, struct bytes name, int change)
{
	const struct bytes domain = domain_in_name(t, name);
	const struct domain_limit limit = domain_limit_read(t, domain, item);

	if (limit.max != DOMAIN_NO_LIMIT && (change > 0 || limit.count > 0))
		registry_set_number(registry_edit(t, DOMAIN_LIMIT_RECORDS, domain), domain_items[item].count_field,
		                    change > 0 ? limit.count + 1 : limit.count - 1);
}

void domain_limit_set(struct registry_txn *t, struct bytes domain, enum domain_item item, uint64_t max)
{
	json_t *record = registry_edit(t, DOMAIN_LIMIT_RECORDS, domain);

	/* 0 is a limit, so registry_set_number() does not fit. */
	if (max != DOMAIN_NO_LIMIT) {
		(void)json_object_set_new(record, domain_items[item].max_field, json_integer((json_int_t)max));
		return;
	}
	(void)json_object_del(record, domain_items[item].max_field);
	(void)json_object_del(record, domain_items[item].count_field);
	if (json_object_size(record) == 0)
		registry_remove(t, DOMAIN_LIMIT_RECORDS, domain);
}

struct domain_census {
	struct bytes domain;
	enum domain_item item;
	uint64_t count;
};

static bool count_if_in_domain(void *arg, struct bytes name, struct bytes record)
{
	struct domain_census *census = arg;
	struct buffer scratch = { 0 };

	if (census->item == DOMAIN_USERS)
		name = REGISTRY_RAW_TEXT(record, "name", &scratch);
	census->count += domain_has_name(census->domain, name) && !REGISTRY_RAW_HAS(record, "state", "\"deleted\"");
	buffer_fini(&scratch);
	return true;
}

void domain_limits_recount(struct registry_txn *t, struct bytes domain)
{
	for (enum domain_item item = 0; item < DOMAIN_ITEMS; item++) {
		struct domain_census census = { domain, item, 0 };
		const struct registry_query owned = query_owned_by(t, domain_items[item].records, domain);

		if (domain_limit_read(t, domain, item).max == DOMAIN_NO_LIMIT)
			continue;
		registry_find(t, &owned, count_if_in_domain, &census);
		registry_set_number(registry_edit(t, DOMAIN_LIMIT_RECORDS, domain), domain_items[item].count_field,
		                    census.count);
	}
}

void domain_limits_close(struct registry_txn *t, struct bytes domain)
{
	registry_set_flag(registry_edit(t, DOMAIN_LIMIT_RECORDS, domain), "closed", true);
}
