/* principal_list.c - reads principals from the records of accounts and groups. */
#include "principal_list.h"

#include "group.h"
#include "names.h"
#include "room_index.h"
#include "user_name.h"
#include "words.h"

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
	const struct config *config;
	struct bytes viewer;
	principal_fn *fn;
	void *arg;
	struct buffer id, identifier, name;
};

static bool report_user_principal(void *arg, struct bytes id, struct bytes record)
{
	struct principal_walk *w = arg;
	struct principal p = { .id = id, .identifier = REGISTRY_RAW_TEXT(record, "name", &w->identifier) };

	if (!principal_is_in_domain_of(w->config, w->viewer, p.identifier) ||
	    !(REGISTRY_RAW_HAS(record, "state", "\"active\"") || REGISTRY_RAW_HAS(record, "state", "\"new\"")))
		return true;
	p.is_room = REGISTRY_RAW_HAS(record, "room", "true");
	p.name = REGISTRY_RAW_TEXT(record, "display_name", &w->name);
	if (p.name.n == 0)
		p.name = p.identifier;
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
	if (w->identifier.n > PRINCIPAL_MAX_NAMED_IDENTIFIER || !principal_is_in_domain_of(w->config, w->viewer, name))
		return true;
	buffer_clear(&w->id);
	principal_add_named_id(&w->id, buffer_bytes(&w->identifier));
	w->fn(w->arg,
	      &(struct principal){ buffer_bytes(&w->id), buffer_bytes(&w->identifier), name, .is_group = true });
	return true;
}

void principals_each(struct registry_txn *t, const struct config *config, struct bytes viewer, principal_fn *fn,
                     void *arg)
{
	struct principal_walk w = { .config = config, .viewer = viewer, .fn = fn, .arg = arg };

	registry_list_raw(t, ACCOUNT_RECORDS, BYTES_NONE, BYTES_NONE, report_user_principal, &w);
	registry_list_raw(t, GROUP_RECORDS, BYTES_NONE, BYTES_NONE, report_group_principal, &w);
	buffer_fini(&w.id);
	buffer_fini(&w.identifier);
	buffer_fini(&w.name);
}

static bool report_room_principal(void *arg, struct bytes id, struct bytes record)
{
	return !REGISTRY_RAW_HAS(record, "room", "true") || report_user_principal(arg, id, record);
}

void principals_each_room(struct registry_txn *t, const struct config *config, struct bytes viewer, principal_fn *fn,
                          void *arg)
{
	struct principal_walk w = { .config = config, .viewer = viewer, .fn = fn, .arg = arg };
	struct buffer ids = { 0 };

	if (!room_index_find(config, viewer, &ids))
		registry_list_raw(t, ACCOUNT_RECORDS, BYTES_NONE, BYTES_NONE, report_room_principal, &w);
	for (struct bytes rest = buffer_bytes(&ids), id; words_next(&rest, &id);)
		registry_list_raw(t, ACCOUNT_RECORDS, id, BYTES_NONE, report_room_principal, &w);
	buffer_fini(&ids);
	buffer_fini(&w.identifier);
	buffer_fini(&w.name);
}
