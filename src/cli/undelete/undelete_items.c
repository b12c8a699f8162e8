/* undelete_items.c - lists and restores versions of events and contacts, with the calls of dav_manage_wire.h. */
#include "undelete_items.h"

#include <inttypes.h>

#include "collection_actions.h"
#include "dav_manage_wire.h"
#include "dav_path.h"
#include "json_values.h"

#define STILL_CANCELLED "the restored meetings are still cancelled for their attendees"

struct bin_remote {
	struct collection_remote remote;
	struct arena arena;
};

/* The caller closes B in either case. */
static bool open_bin_of(struct bin_remote *b, const struct config *config, struct bytes root, struct fault *why)
{
	struct names names = names_of(config, BYTES_NONE, true);
	struct buffer user = { 0 };

	*b = (struct bin_remote){ 0 };
	names.virt = bytes_find(root, '!') < root.n; /* an administrator's configuration need not set `virtdomains` */
	if (!names_is_user_root(root) || !names_owner(&names, root, &user))
		return fault_set(why, FAULT_CLIENT, "%.*s is not a user", BYTES_FMT(root));
	return collection_remote_open_user(&b->remote, config, arena_adopt_str(&b->arena, &user), false, why);
}

static void close_bin(struct bin_remote *b)
{
	collection_remote_close(&b->remote);
	arena_fini(&b->arena);
}

static void print_bin_item(struct printer *out, const json_t *item)
{
	PRINTER_ROW(out, cell_time((int64_t)json_get_number(item, "removed")), cell_str(json_get_text(item, "state")),
	            cell_str(json_get_text(item, "kind")), cell_str(json_get_text(item, "id")),
	            cell_str(json_get_text(item, "title")), cell_str(json_get_text(item, "collection")),
	            cell_str(json_get_text(item, "collection_name")),
	            cell_time((int64_t)json_get_number(item, "saved")), cell_number(json_get_number(item, "bytes")));
}

static bool print_bin_pages(struct bin_remote *b, const struct overview_request *r, struct fault *why)
{
	static const struct table_column columns[] = {
		{ .key = "removed", .heading = "REMOVED", .width = -20 },
		{ .key = "state", .heading = "STATE", .width = -7 },
		{ .key = "kind", .heading = "KIND", .width = -7 },
		{ .key = "id", .heading = "ID", .width = -38 },
		{ .key = "title", .heading = "TITLE" },
		{ .key = "collection" },
		{ .key = "collection_name" },
		{ .key = "saved" },
		{ .key = "bytes" },
		{ 0 },
	};
	const char *after = r->after != NULL ? r->after : "";
	const size_t wanted = r->limit < SIZE_MAX ? r->limit + 1 : SIZE_MAX;

	/* One item beyond the limit shows that there are more. */
	for (size_t left = wanted, count = DAV_MAX_BIN_PAGE; left > 0 && count == DAV_MAX_BIN_PAGE; left -= count) {
		json_t *arguments = json_pack("{s:I s:I s:o s:o}", "since", (json_int_t)r->since, "limit",
		                              (json_int_t)(left < count ? left : count), "search",
		                              jmap_string(bytes_of(r->search != NULL ? r->search : "")), "after",
		                              jmap_string(bytes_of(after)));
		json_t *page = collection_remote_call(&b->remote, "bin", arguments, BYTES_NONE, why), *item;

		if (page == NULL)
			return false;
		if (left == wanted)
			printer_list(r->out, "items", columns);
		json_array_foreach (json_object_get(page, "items"), count, item) {
			if (left - count == 1)
				printer_text(r->out, "there are more; continue with --items --after '%s'\n", after);
			else
				print_bin_item(r->out, item);
			after = arena_str(&b->arena, json_get_bytes(item, "id"));
		}
		json_decref(page);
	}
	return true;
}

bool undelete_print_items(const struct overview_request *r, bool is_optional, struct fault *why)
{
	struct bin_remote b;
	const bool ok = (open_bin_of(&b, r->config, r->root, why) && print_bin_pages(&b, r, why)) ||
	                (is_optional &&
	                 (b.remote.call.is_too_old || why->kind == FAULT_CLIENT || why->kind == FAULT_LIMIT));

	close_bin(&b);
	return ok;
}

bool undelete_item(const struct overview_request *r, const char *id, struct fault *why)
{
	struct bin_remote b;
	json_t *result = NULL;
	bool ok;

	if (open_bin_of(&b, r->config, r->root, why))
		result = collection_remote_call(&b.remote, "restore",
		                                json_pack("{s:o}", "item", jmap_string(bytes_of(id))), BYTES_NONE, why);
	ok = result != NULL;
	if (ok) {
		printer_field(r->out, "scheduled", cell_bool(json_get_flag(result, "scheduled")));
		printer_text(r->out, "the version is restored%s\n",
		             json_get_flag(result, "scheduled") ? ", and the meeting's participants are notified" : "");
	} else if (b.remote.call.is_missing) {
		printer_field(r->out, "missing", cell_bool(true));
	}
	json_decref(result);
	close_bin(&b);
	return ok;
}

void undelete_find_titles(struct deleted_list *l, struct bytes root)
{
	json_t *names = json_array(), *result = NULL;
	struct bin_remote b = { 0 };
	struct fault why;

	for (size_t i = 0; i < l->count; i++) {
		if (l->at[i].is_wanted && dav_is_collection(l->at[i].name, NULL))
			(void)json_array_append_new(names, jmap_string(l->at[i].internal));
	}
	if (json_array_size(names) > 0 && open_bin_of(&b, l->masters.config, root, &why))
		result = collection_remote_call(&b.remote, "titles", json_pack("{s:O}", "mailboxes", names), BYTES_NONE,
		                                &why);
	for (size_t i = 0; result != NULL && i < l->count; i++) {
		const json_t *title = jmap_get_member(json_object_get(result, "titles"), l->at[i].internal);

		l->at[i].title = arena_copy(&l->masters.arena, bytes_of(json_string_value(title)));
	}
	json_decref(result);
	json_decref(names);
	close_bin(&b);
}

bool undelete_is_calendar(struct bytes name)
{
	enum mailbox_type type;

	return dav_is_collection(name, &type) && type == MAILBOX_CALENDAR && names_is_user_root(names_top(name));
}

bool undelete_reinvite(const struct config *config, struct bytes name, uint64_t first, uint64_t last,
                       struct printer *out, struct fault *why)
{
	struct bin_remote b;
	json_t *result = NULL;
	bool ok;

	if (open_bin_of(&b, config, names_top(name), why)) {
		b.remote.is_calendar = true;
		b.remote.id = arena_str(&b.arena, dav_segment_of(name, &b.arena));
		result = collection_call_until_done(&b.remote, "reinvite",
		                                    json_pack("{s:I s:I}", "first", (json_int_t)first, "last",
		                                              (json_int_t)last),
		                                    why);
	}
	if (json_get_number(result, "scheduled") > 0)
		printer_text(out, "meetings whose participants are notified: %" PRIu64 "\n",
		             json_get_number(result, "scheduled"));
	if (json_get_number(result, "skipped") > 0)
		printer_text(out, "%" PRIu64 " of " STILL_CANCELLED "\n", json_get_number(result, "skipped"));
	if (b.remote.call.is_too_old)
		printer_text(out, "the server runs an earlier version, so " STILL_CANCELLED "\n");
	/* A scheduling inbox, and a server without calendars, have no meetings. */
	ok = result != NULL || b.remote.call.is_too_old || why->kind == FAULT_CLIENT ||
	     fault_context(why, STILL_CANCELLED);
	json_decref(result);
	close_bin(&b);
	return ok;
}
