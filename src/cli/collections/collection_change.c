/* collection_change.c - lists, creates, changes, shares and deletes calendars and address books. */
#include "collection_actions.h"
#include "printer.h"

static struct cell member_cell(const json_t *object, const char *field)
{
	return cell_str(json_string_value(json_object_get(object, field)));
}

static void print_collections(struct collection_remote *r, const json_t *collections)
{
	static const struct table_column columns[] = {
		{ .key = "id", .heading = "ID", .width = -16 },
		{ .key = "name", .heading = "NAME", .width = -24 },
		{ .key = "color", .heading = "COLOR", .width = -9 },
		{ .key = "items", .heading = "ITEMS", .width = 7 },
		{ .key = "bytes", .heading = "BYTES", .width = 10 },
		{ .key = "url", .heading = "URL", .has_gap = true },
		{ .key = "feed" },
		{ 0 },
	};
	const json_t *c;
	size_t i;

	printer_list(r->args->out, "collections", columns);
	json_array_foreach (collections, i, c)
		PRINTER_ROW(r->args->out, member_cell(c, "id"), member_cell(c, "name"), member_cell(c, "color"),
		            cell_number(json_get_number(c, "items")), cell_number(json_get_number(c, "bytes")),
		            cell_str(collection_remote_url(r, c, "path")),
		            cell_str(collection_remote_url(r, c, "feed")));
}

static void print_collection_shares(struct collection_remote *r, const json_t *collections)
{
	static const struct table_column columns[] = { { .key = "id" }, { .key = "with" }, { .key = "access" }, { 0 } };
	struct printer *out = r->args->out;
	const json_t *c, *share;
	size_t i, j;

	printer_list(out, "shares", columns);
	json_array_foreach (collections, i, c) {
		const char *id = json_get_text(c, "id"), *feed = collection_remote_url(r, c, "feed");

		json_array_foreach (json_object_get(c, "shares"), j, share) {
			PRINTER_ROW(out, cell_str(id), member_cell(share, "with"), member_cell(share, "access"));
			printer_text(out, "%s: %s may %s\n", id, json_get_text(share, "with"),
			             json_get_text(share, "access"));
		}
		if (feed != NULL)
			printer_text(out, "%s: the feed is %s\n", id, feed);
	}
}

bool collection_action_list(struct collection_remote *r, struct fault *why)
{
	json_t *response = collection_remote_call(r, "list", NULL, BYTES_NONE, why);

	if (response == NULL)
		return false;
	print_collections(r, json_object_get(response, "collections"));
	print_collection_shares(r, json_object_get(response, "collections"));
	json_decref(response);
	return true;
}

/* ARGUMENTS is given. OUTCOME completes a sentence about the collection. */
static void print_collection_outcome(const struct collection_remote *r, const char *outcome)
{
	printer_field(r->args->out, "user", cell_str(r->user));
	printer_field(r->args->out, "id", cell_str(r->id));
	printer_text(r->args->out, "the %s %s of %s %s\n", r->noun, r->id, r->user, outcome);
}

static bool change_collection(struct collection_remote *r, const char *action, json_t *arguments, const char *outcome,
                              struct fault *why)
{
	json_t *response = collection_remote_call(r, action, arguments, BYTES_NONE, why);

	if (response == NULL)
		return false;
	json_decref(response);
	print_collection_outcome(r, outcome);
	return true;
}

static json_t *collection_settings(const struct collection_remote *r)
{
	return json_pack("{s:s* s:s*}", "name", args_text(r->args, "--name"), "color",
	                 r->is_calendar ? args_text(r->args, "--color") : NULL);
}

bool collection_action_create(struct collection_remote *r, struct fault *why)
{
	return change_collection(r, "create", collection_settings(r), "was created", why);
}

bool collection_action_set(struct collection_remote *r, struct fault *why)
{
	return change_collection(r, "set", collection_settings(r), "was changed", why);
}

bool collection_action_delete(struct collection_remote *r, struct fault *why)
{
	const bool mails = r->is_calendar && args_has(r->args, "--send-mail");
	json_t *response = collection_remote_call(r, "delete", json_pack("{s:b}", "mails", mails), BYTES_NONE, why);
	const unsigned long long scheduled = json_get_number(response, "scheduled");
	struct printer *out = r->args->out;

	if (response == NULL)
		return false;
	print_collection_outcome(r, "was deleted");
	if (scheduled > 0) {
		printer_field(out, "scheduled", cell_number(scheduled));
		printer_text(out, "meetings whose %sparticipants are notified: %llu%s\n", mails ? "" : "local ",
		             scheduled, mails ? "" : "; no mail is sent");
	} else if (mails && json_object_get(response, "scheduled") == NULL) {
		printer_text(out, "the server has not confirmed any mail; earlier versions of Roost send none\n");
	}
	json_decref(response);
	return true;
}

static bool change_collection_share(struct collection_remote *r, const char *access, const char *state,
                                    struct fault *why)
{
	const char *with = r->args->operands[2];

	return change_collection(r, "share", json_pack("{s:s s:s}", "with", with, "access", access),
	                         arena_printf(&r->call.arena, "is %s %s", state, with), why);
}

bool collection_action_share(struct collection_remote *r, struct fault *why)
{
	return args_has(r->args, "--write") ? change_collection_share(r, "write", "writable for", why)
	                                    : change_collection_share(r, "read", "readable for", why);
}

bool collection_action_unshare(struct collection_remote *r, struct fault *why)
{
	return change_collection_share(r, "none", "not shared with", why);
}

bool collection_action_feed(struct collection_remote *r, struct fault *why)
{
	const char *change = args_has(r->args, "--revoke")  ? "revoke"
	                     : args_has(r->args, "--renew") ? "renew"
	                                                    : "create";
	json_t *response = collection_remote_call(r, "feed", json_pack("{s:s}", "change", change), BYTES_NONE, why);
	const char *url = collection_remote_url(r, response, "feed");

	if (response == NULL)
		return false;
	json_decref(response);
	printer_field(r->args->out, "feed", cell_str(url));
	if (url != NULL)
		printer_text(r->args->out, "%s\n", url);
	else
		printer_text(r->args->out, "the calendar %s of %s has no feed\n", r->id, r->user);
	return true;
}
