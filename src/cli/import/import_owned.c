/* import_owned.c - imports everything that a user owns besides their mail (user_data.h). Most of it comes from the
 * account file of `roost export`. The user may have written that file, so it is checked like a client's request. Each
 * part is added once. A later run repeats it only if it has changed in the files, and the user is not switched. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "import_private.h"

#include "account_rules.h"
#include "collection_actions.h"
#include "dav_manage_wire.h"
#include "export_account.h"
#include "import_dav.h"
#include "import_owned_check.h"
#include "import_scripts.h"
#include "import_tree.h"
#include "registry_remote.h"
#include "rule_pause.h"
#include "rules_support.h"
#include "send_as.h"
#include "sender_lists.h"
#include "sieve.h"
#include "user_data.h"
#include "user_data_remote.h"

#define MAX_ACCOUNT_FILE_BYTES (16u << 20)

struct account_import {
	struct import_user *user;
	json_t *account; /* NULL without a file */
	bool is_trusted; /* the file belongs to root or to the caller */
	struct map done; /* the digest of each part that has been imported */
};

static void note_import_omission(void *user, const char *text)
{
	import_note(user, NULL, "%s", text);
}

static struct omission_sink import_omissions(const struct account_import *x)
{
	return (struct omission_sink){ note_import_omission, x->user };
}

static void read_account_file(struct account_import *x)
{
	struct import_user *u = x->user;
	enum tree_result result = TREE_MISSING;
	struct buffer text = { 0 };
	json_error_t error;
	struct stat st;

	if (u->tree != NULL && u->tree->file == NULL && !u->job->is_shared)
		result = import_tree_read(u->tree, EXPORT_ACCOUNT_FILE, MAX_ACCOUNT_FILE_BYTES, &text, &st, &u->why);
	if (result == TREE_OK) {
		x->is_trusted = st.st_uid == 0 || st.st_uid == geteuid();
		x->account = json_loadb(text.n > 0 ? (const char *)text.p : "", text.n, 0, &error);
		if (!json_is_object(x->account))
			(void)fault_set(&u->why, FAULT_CLIENT, EXPORT_ACCOUNT_FILE " is not a JSON object: %s",
			                x->account == NULL ? error.text : "it is a list");
	}
	if (result != TREE_MISSING && !json_is_object(x->account))
		import_problem(u, NULL);
	buffer_fini(&text);
}

typedef bool account_part_fn(struct account_import *x, json_t *part, struct bytes data);

static void report_failed_part(struct import_user *u, const char *name)
{
	(void)fault_context(&u->why, "%s", name);
	import_problem(u, NULL);
}

/* Call FN unless an earlier run has imported the same PART and DATA under NAME. A failure of FN is reported, and the
 * other parts continue. While checking, CHECK is called instead. */
static bool import_part_once(struct account_import *x, const char *name, json_t *part, struct bytes data,
                             account_part_fn *fn, owned_check_fn *check)
{
	struct import_user *u = x->user;
	const char *digest;
	char *text;

	if (part == NULL)
		return true;
	if (u->is_checking) {
		if (u->folders[0].is_here && !check(u, part, data))
			report_failed_part(u, name);
		return true;
	}
	text = json_dumps(part, JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY);
	digest = import_digest(&u->arena, "SHA256", bytes_of(text));
	digest = arena_printf(&u->arena, "%s%s", digest, import_digest(&u->arena, "SHA256", data));
	free(text);
	if (!import_mirrors(u) && bytes_equal_str(bytes_of(map_get(&x->done, bytes_of(name))), digest))
		return true;
	if (u->is_switched && map_get(&x->done, bytes_of(name)) != NULL) {
		import_note(u, NULL, "%s: has changed at the source after the switch, and is not replaced", name);
		return true;
	}
	if (!fn(x, part, data)) {
		report_failed_part(u, name);
		return true;
	}
	(void)map_put(&x->done, bytes_of(name), arena_str(&u->arena, bytes_of(digest)));
	return import_table_save(u, "account", &x->done);
}

static bool import_member(struct account_import *x, const char *name, account_part_fn *fn, owned_check_fn *check)
{
	return import_part_once(x, name, json_object_get(x->account, name), BYTES_NONE, fn, check);
}

/* ---- the out-of-office reply and forwarding ---- */

struct rules_import {
	struct import_user *user;
	struct vacation vacation;
	struct forwarding forwarding;
	json_t *senders;
	const char *server;
	bool has_rules;    /* already */
	const char *pause; /* why some of them are paused, or NULL */
};

static const char *pause_of_imported_rules(const struct rules_import *r, struct rule_pause pause)
{
	const bool stops_reply = r->vacation.is_enabled && rule_pause_stops_reply(&pause, &r->vacation);
	const bool stops_forwarding = rule_pause_filter(&pause, &r->forwarding).count < r->forwarding.count;

	return stops_reply || stops_forwarding ? rule_pause_reason(pause.cause) : NULL;
}

static bool find_present_rules(void *arg, struct registry_txn *t, struct fault *why)
{
	struct rules_import *r = arg;
	const json_t *rules;
	struct account a;

	if (!registry_remote_account(t, r->user->job->config, r->user->name, &a, why))
		return false;
	r->server = arena_str(&r->user->arena, bytes_of(a.server));
	rules = registry_get(t, RULES_RECORDS, bytes_of(a.id));
	r->pause = pause_of_imported_rules(r, rule_pause_of(t, &a));
	r->has_rules = json_object_size(rules) > (json_object_get(rules, SEND_AS_MEMBER) != NULL ? 1 : 0);
	return true;
}

static bool store_imported_rules(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct rules_import *r = arg;
	const char *sender;
	json_t *action;
	struct account a;

	if (!registry_remote_account(t, r->user->job->config, r->user->name, &a, why))
		return false;
	vacation_to_record(&r->vacation, registry_edit(t, RULES_RECORDS, bytes_of(a.id)));
	forwarding_to_record(&r->forwarding, registry_edit(t, RULES_RECORDS, bytes_of(a.id)));
	json_object_foreach (r->senders, sender, action) {
		if (!sender_lists_set(registry_edit(t, RULES_RECORDS, bytes_of(a.id)), bytes_of(sender),
		                      sender_action_of(action), why))
			return false;
	}
	return true;
}

/* The rules are stored even if this site does not apply them, so that their texts are not lost. */
static void note_unsupported_rule(struct import_user *u, const char *rule, struct rules_support support)
{
	if (support.problem_code != NULL)
		import_decision(u, NULL, "%s is imported, but is not in force: %s", rule, support.problem.what);
}

/* forwarding_from_record() trusts its input, and would drop what it cannot hold. ADDRESSES may be NULL. */
static bool check_imported_forwarding(const json_t *addresses, struct fault *why)
{
	const size_t count = json_array_size(addresses);

	if (addresses != NULL && !json_is_null(addresses) && !json_is_array(addresses))
		return fault_set(why, FAULT_CLIENT, "the forwarding addresses are not a list");
	if (count > MAX_FORWARD_ADDRESSES)
		return fault_set(why, FAULT_CLIENT, "there are %zu forwarding addresses, but the limit is %d", count,
		                 MAX_FORWARD_ADDRESSES);
	for (size_t i = 0; i < count; i++) {
		if (!sieve_is_address(bytes_of(json_string_value(json_array_get(addresses, i)))))
			return fault_set(why, FAULT_CLIENT,
			                 "forwarding address %zu is not of the form name@example.org", i + 1);
	}
	return true;
}

static bool import_rules(struct account_import *x, json_t *record, struct bytes unused)
{
	struct import_user *u = x->user;
	const struct config *config = u->job->config;
	struct rules_import r = { u,
		                  vacation_from_record(record),
		                  forwarding_from_record(record),
		                  json_object_get(record, SENDER_LISTS_MEMBER),
		                  "",
		                  false,
		                  NULL };

	(void)unused;
	if (!check_imported_forwarding(json_object_get(record, "forward"), &u->why) ||
	    !vacation_check(&r.vacation, 0, &u->why) || !registry_remote_once(config, find_present_rules, &r, &u->why))
		return false;
	if (r.has_rules && !import_mirrors(u)) {
		import_note(u, NULL,
		            "left out: the out-of-office reply and forwarding, because the user has their own here");
		return true;
	}
	if (!registry_remote_once(config, store_imported_rules, &r, &u->why))
		return false;
	if (r.pause != NULL)
		import_decision(u, NULL, "the imported reply or forwarding is paused, because %s", r.pause);
	if (r.vacation.is_enabled)
		note_unsupported_rule(u, "the out-of-office reply", rules_support_vacation(config, u->name, r.server));
	if (r.forwarding.count > 0)
		note_unsupported_rule(u, "forwarding",
		                      rules_support_forwarding(config, u->name, r.server, r.forwarding.count));
	return true;
}

/* ---- aliases and identities ---- */

/* Only an administrator may give a user an address. */
static bool import_aliases(struct account_import *x, json_t *list, struct bytes unused)
{
	struct import_user *u = x->user;
	const json_t *alias;
	bool is_added;
	size_t i;

	(void)unused;
	if (!x->is_trusted)
		return fault_set(
			&u->why, FAULT_CLIENT,
			EXPORT_ACCOUNT_FILE
			" belongs to another user of this host; check its aliases, and then make root its owner");
	json_array_foreach (list, i, alias) {
		if (!json_is_string(alias))
			return fault_set(&u->why, FAULT_CLIENT, "alias %zu is not a string", i + 1);
		if (!user_data_add_alias(u->job->config, u->name, json_string_value(alias), import_omissions(x),
		                         &is_added, &u->why))
			return false;
		if (is_added)
			import_note(u, NULL, "the alias %s is created", json_string_value(alias));
	}
	return true;
}

static bool import_identities(struct account_import *x, json_t *identities, struct bytes unused)
{
	struct import_user *u = x->user;
	struct master_call call;
	size_t added;
	const bool ok = master_call_open(&call, u->job->config, u->name, &u->why) &&
	                user_data_add_identities(&call, identities, import_omissions(x), &added, &u->why);

	(void)unused;
	master_call_close(&call);
	return ok;
}

/* ---- calendars and address books ---- */

static bool send_collection_action(struct collection_remote *r, const char *action, const json_t *entry,
                                   struct fault *why)
{
	json_t *response = collection_remote_call(r, action,
	                                          json_pack("{ss*ss*}", "name",
	                                                    json_string_value(json_object_get(entry, "name")), "color",
	                                                    json_string_value(json_object_get(entry, "color"))),
	                                          BYTES_NONE, why);
	const bool ok = response != NULL;

	json_decref(response);
	return ok;
}

/* The collection may exist, as the default one does from its first use. After the switch it keeps its settings and its
 * items. */
static bool import_collection(struct account_import *x, const json_t *entry, struct bytes file, bool is_calendar)
{
	struct import_user *u = x->user;
	struct collection_remote r;
	bool ok = collection_remote_open_user(&r, u->job->config, u->name, is_calendar, &u->why);

	r.id = json_get_text(entry, "id");
	ok = ok && (send_collection_action(&r, "set", u->is_switched ? NULL : entry, &u->why) ||
	            (r.call.is_missing && send_collection_action(&r, "create", entry, &u->why)));
	ok = ok &&
	     (file.n == 0 || (u->is_switched ? import_dav_add_export : collection_import_text)(&r, file, &u->why));
	collection_remote_close(&r);
	return ok;
}

static bool import_calendar(struct account_import *x, json_t *entry, struct bytes file)
{
	return import_collection(x, entry, file, true);
}

static bool import_address_book(struct account_import *x, json_t *entry, struct bytes file)
{
	return import_collection(x, entry, file, false);
}

static bool read_collection_file(struct import_user *u, const char *name, struct buffer *to)
{
	struct stat st;

	if (strchr(name, '/') != NULL || strcmp(name, "..") == 0)
		return fault_set(&u->why, FAULT_CLIENT, "%s is not the name of a file in " EXPORT_COLLECTIONS_DIR,
		                 name);
	return name[0] == '\0' || import_tree_read(u->tree, arena_printf(&u->arena, EXPORT_COLLECTIONS_DIR "/%s", name),
	                                           DAV_MAX_IMPORT_BYTES, to, &st, &u->why) == TREE_OK;
}

static bool import_collections(struct account_import *x, const char *member, account_part_fn *fn, owned_check_fn *check)
{
	const json_t *list = json_object_get(x->account, member);
	struct import_user *u = x->user;
	bool ok = true;

	for (size_t i = 0; ok && i < json_array_size(list); i++) {
		json_t *entry = json_array_get(list, i);
		struct buffer file = { 0 };

		if (read_collection_file(u, json_get_text(entry, "file"), &file))
			ok = import_part_once(x, arena_printf(&u->arena, "%s/%s", member, json_get_text(entry, "id")),
			                      entry, buffer_bytes(&file), fn, check);
		else
			import_problem(u, NULL);
		buffer_fini(&file);
	}
	return ok;
}

static bool import_kind_of_data(struct account_import *x, enum user_data kind)
{
	switch (kind) {
	case USER_SHARING: /* from an IMAP server, with the quota and the subscriptions */
		return import_settings(x->user);
	case USER_CALENDARS:
		import_dav(x->user); /* with the address books, which have the same login */
		return import_collections(x, "calendars", import_calendar, owned_check_calendar);
	case USER_ADDRESS_BOOKS:
		return import_collections(x, "address_books", import_address_book, owned_check_address_book);
	case USER_SCRIPTS:
		return import_scripts(x->user);
	case USER_RULES:
		return import_member(x, "rules", import_rules, owned_check_rules);
	case USER_ALIASES:
		return import_member(x, "aliases", import_aliases, owned_check_aliases);
	case USER_IDENTITIES:
		return import_member(x, "identities", import_identities, owned_check_identities);
	/* These have come with the folders, or with import_settings(). */
	case USER_MAIL:
	case USER_METADATA:
	case USER_QUOTA:
	case USER_SUBSCRIPTIONS:
	/* No source has these, and `roost export` has reported their loss. */
	case USER_READERS:
	case USER_KEPT_MAIL:
	case USER_SERVER_ENTRIES:
	case USER_GROUPS:
	case USER_DEPUTIES:
	case USER_SEND_AS:
	case USER_PASSWORDS:
	case USER_FEEDS:
	case USER_PUSH:
	case USER_WAITING_MAIL:
	case USER_SHARE_NOTICES:
	case USER_SIEVE_MEMORY:
	case USER_URL_KEYS:
	case USER_RIGHTS:
	case USER_FOLLOWERS:
	case USER_PRIVATE_STATE:
		break;
	}
	return true;
}

bool import_owned_data(struct import_user *u)
{
	struct account_import x = { .user = u };
	bool ok;

	read_account_file(&x);
	ok = x.account == NULL || u->is_checking || import_table_load(u, "account", &x.done);
	for (enum user_data kind = 0; ok && kind < USER_DATA_KINDS; kind++)
		ok = import_kind_of_data(&x, kind);
	json_decref(x.account);
	map_fini(&x.done);
	return ok;
}
