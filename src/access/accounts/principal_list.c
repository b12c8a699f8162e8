/* principal_list.c - reads principals from the records of accounts and groups. */
#include "principal_list.h"

#include <xxhash.h>

#include "group.h"
#include "names.h"
#include "record_labels.h"
#include "user_name.h"

bool principals_are_listed(const struct config *config)
{
	return config_switch(config, "jmap_list_users");
}

void principal_add_named_id(struct buffer *to, struct bytes identifier)
{
	buffer_add_u8(to, 'N');
	buffer_add_hex(to, identifier);
}

bool principal_is_in_domain_of(const struct config *config, struct bytes viewer, struct bytes name)
{
	return bytes_equal_nocase(user_name_domain(config, name), user_name_domain(config, viewer));
}

bool principal_of_account(const struct config *config, struct bytes viewer, const struct account *account,
                          struct principal *p)
{
	*p = (struct principal){ .id = bytes_of(account->id),
		                 .identifier = bytes_of(account->name),
		                 .name = bytes_of(json_get_text(account->record, "display_name")),
		                 .is_room = account_is_room(account) };
	/* Somebody who only knows a user's name must not learn more. */
	if (p->name.n == 0 ||
	    (!p->is_room && !principals_are_listed(config) && !names_same_user(config, p->identifier, viewer)))
		p->name = p->identifier;
	return account->state != ACCOUNT_DELETED && principal_is_in_domain_of(config, viewer, p->identifier);
}

struct principal_walk {
	const struct config *config; /* NULL: all domains are wanted */
	struct bytes viewer;
	principal_fn *fn;
	void *arg;
	bool wants_rooms;
	uint64_t *digest;    /* if set, the sum of a list may be added to it instead of calling FN */
	struct bytes domain; /* that is being read, as names spell it */
	struct buffer id, identifier, name;
};

static bool is_in_walked_domain(const struct principal_walk *w, struct bytes name)
{
	return w->config == NULL || !user_names_have_domains(w->config) ||
	       (bytes_equal_nocase(bytes_from(name, bytes_rfind(name, '@') + 1), w->domain) &&
	        principal_is_in_domain_of(w->config, w->viewer, name));
}

static bool report_user_principal(void *arg, struct bytes id, struct bytes record)
{
	struct principal_walk *w = arg;
	struct principal p = { .id = id, .identifier = REGISTRY_RAW_TEXT(record, "name", &w->identifier) };

	if (!is_in_walked_domain(w, p.identifier) ||
	    !(REGISTRY_RAW_HAS(record, "state", "\"active\"") || REGISTRY_RAW_HAS(record, "state", "\"new\"")))
		return true;
	p.is_room = REGISTRY_RAW_HAS(record, "room", "true");
	p.name = REGISTRY_RAW_TEXT(record, "display_name", &w->name);
	if (p.name.n == 0)
		p.name = p.identifier;
	if (p.is_room || !w->wants_rooms)
		w->fn(w->arg, &p);
	return true;
}

static bool report_group_principal(void *arg, struct bytes name, struct bytes record)
{
	struct principal_walk *w = arg;

	(void)record;
	buffer_clear(&w->identifier);
	buffer_add_str(&w->identifier, PRINCIPAL_GROUP_PREFIX);
	buffer_add(&w->identifier, name);
	if (w->identifier.n > PRINCIPAL_MAX_NAMED_IDENTIFIER || !is_in_walked_domain(w, name))
		return true;
	buffer_clear(&w->id);
	principal_add_named_id(&w->id, buffer_bytes(&w->identifier));
	w->fn(w->arg,
	      &(struct principal){ buffer_bytes(&w->id), buffer_bytes(&w->identifier), name, .is_group = true });
	return true;
}

static bool stop_at_first(void *arg, struct bytes name, struct bytes record)
{
	return false;
}

static void read_principals(struct registry_txn *t, const struct registry_query *q, registry_raw_fn *report,
                            struct principal_walk *w)
{
	struct registry_page page = { .kind = q->kind, .list = q->label };

	if (w->digest != NULL && registry_page(t, &page, stop_at_first, NULL))
		*w->digest += page.digest;
	else
		registry_find(t, q, report, w);
}

static void end_principal_walk(struct principal_walk *w)
{
	buffer_fini(&w->id);
	buffer_fini(&w->identifier);
	buffer_fini(&w->name);
}

static void find_principals(struct registry_txn *t, struct principal_walk *w, struct bytes text)
{
	const bool has_domains = user_names_have_domains(w->config);
	const char *list = w->wants_rooms ? LABEL_ROOMS : LABEL_USERS;
	const struct bytes users = has_domains ? label_in_domain(t, list, w->domain) : bytes_of(list);
	const struct bytes groups = has_domains ? label_in_domain(t, GROUP_RECORDS, w->domain)
	                                        : BYTES_LIT(GROUP_RECORDS);

	read_principals(t, &(struct registry_query){ ACCOUNT_RECORDS, users, text }, report_user_principal, w);
	if (!w->wants_rooms)
		read_principals(t, &(struct registry_query){ GROUP_RECORDS, groups, text }, report_group_principal, w);
}

/* Names that are older than `defaultdomain` may include that domain. */
static void walk_principals(struct registry_txn *t, struct principal_walk w, struct bytes text)
{
	const struct bytes default_domain = bytes_of(config_string(w.config, "defaultdomain"));

	w.domain = bytes_from(user_name_domain(w.config, w.viewer), 1);
	find_principals(t, &w, text);
	if (w.domain.n == 0 && default_domain.n > 0 && user_names_have_domains(w.config)) {
		w.domain = default_domain;
		find_principals(t, &w, text);
	}
	end_principal_walk(&w);
}

void principals_each(struct registry_txn *t, const struct config *config, struct bytes viewer, struct bytes text,
                     principal_fn *fn, void *arg)
{
	walk_principals(t, (struct principal_walk){ .config = config, .viewer = viewer, .fn = fn, .arg = arg }, text);
}

void principals_each_room(struct registry_txn *t, const struct config *config, struct bytes viewer, principal_fn *fn,
                          void *arg)
{
	const struct principal_walk w = {
		.config = config, .viewer = viewer, .fn = fn, .arg = arg, .wants_rooms = true
	};

	walk_principals(t, w, BYTES_NONE);
}

static void add_principal_digest(void *sum, const struct principal *p)
{
	const struct bytes parts[] = { p->id, p->identifier, p->name };
	uint64_t hash = p->is_room;

	for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++)
		hash = XXH64(parts[i].p, parts[i].n, hash);
	*(uint64_t *)sum += hash;
}

uint64_t principals_digest(struct registry_txn *t, const struct config *config, struct bytes viewer)
{
	uint64_t sum = 0;
	const struct principal_walk w = {
		.config = config, .viewer = viewer, .fn = add_principal_digest, .arg = &sum, .digest = &sum
	};

	walk_principals(t, w, BYTES_NONE);
	return sum;
}

static uint64_t digest_of_record(registry_raw_fn *report, struct bytes name, struct bytes record)
{
	uint64_t sum = 0;
	struct principal_walk w = { .fn = add_principal_digest, .arg = &sum };

	(void)report(&w, name, record);
	end_principal_walk(&w);
	return sum;
}

uint64_t principal_digest_of_account(struct bytes id, struct bytes record)
{
	return digest_of_record(report_user_principal, id, record);
}

uint64_t principal_digest_of_group(struct bytes name)
{
	return digest_of_record(report_group_principal, name, BYTES_NONE);
}
