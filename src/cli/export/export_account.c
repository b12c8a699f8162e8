/* export_account.c - each part adds a member to one JSON object, and each collection also gets a file. */
#include "export_account.h"

#include <stdio.h>
#include <stdlib.h>

#include "account_rules.h"
#include "address.h"
#include "collection_remote.h"
#include "json_values.h"
#include "registry_remote.h"
#include "send_as.h"
#include "user_data_remote.h"

/* VALUE is given, and is left out if it is empty. */
static void set_account_member(struct account_export *x, const char *name, json_t *value)
{
	if (json_object_size(value) + json_array_size(value) > 0)
		(void)json_object_set(x->account, name, value);
	json_decref(value);
}

/* A cluster that keeps no accounts has no rules or aliases in its registry. */
static void read_from_registry(struct account_export *x, registry_update_fn *fn)
{
	struct fault why;

	if (export_is_ok(x->files) && !registry_remote_if_kept(x->config, fn, x, NULL, &why))
		x->files->why = why;
}

static bool read_exported_rules(void *arg, struct registry_txn *t, struct fault *why)
{
	struct account_export *x = arg;
	struct account a;
	json_t *rules;

	if (!registry_remote_account(t, x->config, x->user, &a, why))
		return false;
	rules = json_deep_copy(registry_peek(t, RULES_RECORDS, bytes_of(a.id)));
	(void)json_object_del(rules, SEND_AS_MEMBER); /* its ids mean nothing at another site */
	set_account_member(x, "rules", rules);
	return true;
}

void export_rules(struct account_export *x)
{
	read_from_registry(x, read_exported_rules);
}

static bool add_exported_alias(void *list, struct bytes name)
{
	return json_array_append_new(list, jmap_string(name)) == 0;
}

static bool read_exported_aliases(void *arg, struct registry_txn *t, struct fault *why)
{
	struct account_export *x = arg;
	struct account a;
	json_t *list;

	if (!registry_remote_account(t, x->config, x->user, &a, why))
		return false;
	list = json_array();
	aliases_of_account(t, bytes_of(a.id), add_exported_alias, list);
	set_account_member(x, "aliases", list);
	return true;
}

void export_aliases(struct account_export *x)
{
	read_from_registry(x, read_exported_aliases);
}

void export_identities(struct account_export *x)
{
	struct master_call call;
	json_t *all = NULL;
	struct fault why;

	if (!export_is_ok(x->files))
		return;
	if (master_call_open(&call, x->config, x->user, &why))
		all = user_data_send(&call, "identities", NULL, &why);
	if (call.is_too_old)
		(void)printf("left out: JMAP identities, because the server runs an earlier version of Roost\n");
	else if (all == NULL)
		x->files->why = why;
	else if (json_array_size(json_object_get(all, "created")) + json_array_size(json_object_get(all, "defaults")) >
	         0)
		set_account_member(x, "identities",
		                   json_pack("{sOsO}", "created", json_object_get(all, "created"), "defaults",
		                             json_object_get(all, "defaults")));
	json_decref(all);
	master_call_close(&call);
}

static void export_collection(struct account_export *x, struct collection_remote *r, const json_t *collection,
                              json_t *list)
{
	struct arena *a = &r->call.arena;
	json_t *entry = json_pack("{sOsOsO}", "id", json_object_get(collection, "id"), "name",
	                          json_object_get(collection, "name"), "color", json_object_get(collection, "color"));
	json_t *response;
	const char *file;
	struct fault why;

	(void)json_array_append_new(list, entry);
	if (json_get_number(collection, "items") == 0)
		return;
	r->id = json_get_text(collection, "id");
	response = collection_remote_call(r, "export", NULL, BYTES_NONE, &why);
	if (response == NULL && why.kind != FAULT_TRANSIENT) {
		(void)printf("left out: the content of the %s %s: %s\n", r->noun, r->id, why.what);
		x->refused++;
		return;
	}
	if (response == NULL) {
		(void)fault_context(&why, "the %s %s", r->noun, r->id);
		x->files->why = why;
		return;
	}
	file = arena_printf(a, "%s.%s", export_file_name(x->files, a, bytes_of(r->id), '/'),
	                    r->is_calendar ? "ics" : "vcf");
	export_file(x->files, EXPORT_COLLECTIONS_DIR, file, buffer_bytes(&r->call.reply));
	registry_set_text(entry, "file", bytes_of(file));
	json_decref(response);
}

bool export_collections(struct account_export *x, bool are_calendars)
{
	json_t *response = NULL, *list = json_array();
	struct collection_remote r;
	const json_t *collection;
	struct fault why;
	bool is_too_old;
	size_t i;

	if (collection_remote_open_user(&r, x->config, x->user, are_calendars, &why))
		response = collection_remote_call(&r, "list", NULL, BYTES_NONE, &why);
	is_too_old = r.call.is_too_old;
	if (response == NULL && !is_too_old && why.kind != FAULT_TRANSIENT) {
		(void)printf("left out: all %ss: %s\n", r.noun, why.what);
		x->refused += why.kind != FAULT_CLIENT; /* it is no failure that a server has no calendars at all */
	} else if (response == NULL && !is_too_old && export_is_ok(x->files)) {
		x->files->why = why;
	}
	json_array_foreach (json_object_get(response, "collections"), i, collection) {
		if (export_is_ok(x->files))
			export_collection(x, &r, collection, list);
	}
	set_account_member(x, are_calendars ? "calendars" : "address_books", list);
	json_decref(response);
	collection_remote_close(&r);
	return !is_too_old;
}

void export_account_file(struct account_export *x)
{
	char *text = json_dumps(x->account, JSON_INDENT(2) | JSON_SORT_KEYS);

	if (json_object_size(x->account) > 0)
		export_file(x->files, ".", EXPORT_ACCOUNT_FILE, bytes_of(text));
	free(text);
}
