/* deleted_mail.c - runs `roost undelete` for one user. An id is only compared with the ids in that user's list, so it
 * cannot name another user's mail. */
#include "deleted_mail.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "account_history.h"
#include "arena.h"
#include "cluster_common.h"
#include "map.h"
#include "names.h"
#include "route_values.h"
#include "undelete_overview.h"

#define MAX_RESTORED_MESSAGES 1000
#define MAX_RESTORED_FOLDERS 100
#define KEPT_PREFIX "DELETED."

const char *deleted_mail_inbox(struct api_call *call)
{
	const char *user = route_user(call);
	struct buffer name = { 0 };
	struct account account;

	if (!account_by_name(call->registry, call->config, bytes_of(user), &account))
		return api_fail(call, 404, "there is no user %s", user);
	history_inbox(call->config, &account, &name);
	return registry_adopt(call->registry, &name);
}

static json_t *folder_name(const char *inbox, const char *internal)
{
	struct arena arena = { 0 };
	json_t *name = json_string(overview_folder_name(bytes_of(inbox), bytes_of(internal), &arena));

	arena_fini(&arena);
	return name != NULL ? name : json_string(internal);
}

/* Releases OPTIONS. */
static json_t *run_undelete(struct api_call *call, const char *command, json_t *options, const char *mailbox)
{
	return refusal_as(call, 409, api_run_with(call, command, options, json_pack("[s]", mailbox), NULL));
}

static const json_t *chosen_ids(struct api_call *call, size_t max)
{
	const json_t *ids = json_object_get(call->input, "ids");

	if (json_array_size(ids) == 0 || json_array_size(ids) > max)
		return api_fail(call, 422, "ids must have between 1 and %zu entries", max);
	return ids;
}

/* The ITEMS whose ids are among IDS, in their own order. It releases ITEMS. NULL after api_fail(). */
static json_t *select_by_id(struct api_call *call, json_t *items, const json_t *ids)
{
	struct map wanted = { 0 };
	json_t *chosen;

	if (items == NULL)
		return NULL;
	chosen = json_array();
	for (size_t i = 0; i < json_array_size(ids); i++)
		(void)map_put(&wanted, bytes_of(json_string_value(json_array_get(ids, i))), chosen);
	for (size_t i = 0; i < json_array_size(items); i++) {
		if (map_get(&wanted, bytes_of(json_get_text(json_array_get(items, i), "id"))) != NULL)
			(void)json_array_append(chosen, json_array_get(items, i));
	}
	map_fini(&wanted);
	json_decref(items);
	if (json_array_size(chosen) > 0)
		return chosen;
	json_decref(chosen);
	return api_fail(call, 404, "the chosen mail has been restored already, or is no longer kept");
}

static bool exceeds_limit(const json_t *quota, const char *used, const char *limit, uint64_t more)
{
	return json_is_integer(json_object_get(quota, limit)) &&
	       json_get_number(quota, used) + more > json_get_number(quota, limit);
}

/* `roost undelete` ignores quotas, so users could otherwise store any amount by deleting and restoring it. */
static bool check_quota(struct api_call *call, const json_t *items)
{
	uint64_t bytes = 0, messages = 0;
	const json_t *quota;
	json_t *quotas;

	if (call->route->role != API_USER)
		return true;
	for (size_t i = 0; i < json_array_size(items); i++) {
		const json_t *item = json_array_get(items, i);

		bytes += json_get_number(item, "bytes");
		messages += json_object_get(item, "messages") != NULL ? json_get_number(item, "messages") : 1;
	}
	quotas = take_member(api_run(call, "quota show", route_user(call), NULL), "quotas");
	quota = json_array_get(quotas, 0);
	if (exceeds_limit(quota, "used_kb", "quota_kb", bytes / 1024) ||
	    exceeds_limit(quota, "messages", "max_messages", messages))
		(void)api_fail(call, 409, "the restored mail would exceed the quota; delete other mail first");
	json_decref(quotas);
	return call->error_status == 0;
}

/* ---- messages ---- */

/* Releases OPTIONS. */
static json_t *read_messages(struct api_call *call, const char *inbox, json_t *options)
{
	return take_member(run_undelete(call, "undelete --internal --list --all --messages", options, inbox),
	                   "messages");
}

json_t *deleted_messages_list(struct api_call *call)
{
	const char *inbox = deleted_mail_inbox(call), *after = api_text(call, "after"), *next = NULL;
	const size_t limit = api_page_limit(call);
	json_t *options, *items;

	if (inbox == NULL)
		return NULL;
	if (after != NULL && !expunged_id_parse(bytes_of(after), &(struct expunged_id){ 0 }))
		return api_fail(call, 422, "after must be the value of next in the previous page");
	options = json_pack("[o]", json_sprintf("--limit=%zu", limit + 1));
	route_add_option(options, "--after", after);
	route_add_option(options, "--search", api_text(call, "q"));
	if ((items = read_messages(call, inbox, options)) == NULL)
		return NULL;
	if (json_array_remove(items, limit) == 0)
		next = json_get_text(json_array_get(items, limit - 1), "id");
	for (size_t i = 0; i < json_array_size(items); i++) {
		json_t *m = json_array_get(items, i);

		rename_member(m, "expunged", "deleted");
		(void)json_object_set_new(m, "folder", folder_name(inbox, json_get_text(m, "mailbox")));
	}
	return json_pack("{s:o, s:s?}", "items", items, "next", next);
}

/* The option that selects the UIDs of IDS in any folder; NULL after api_fail(). */
static json_t *uid_option_of_ids(struct api_call *call, const json_t *ids)
{
	struct buffer uids = { 0 };
	struct expunged_id id;
	json_t *options;

	for (size_t i = 0; i < json_array_size(ids); i++) {
		if (!expunged_id_parse(bytes_of(json_string_value(json_array_get(ids, i))), &id)) {
			buffer_fini(&uids);
			return api_fail(call, 422, "ids must be those of listed messages");
		}
		buffer_addf(&uids, "%s%" PRIu64, i > 0 ? "," : "", id.uid);
	}
	options = json_pack("[o]", json_sprintf("--uid=%.*s", BYTES_FMT(buffer_bytes(&uids))));
	buffer_fini(&uids);
	return options;
}

/* An object with the option --uid for each mailbox of MESSAGES. */
static json_t *uid_options_by_mailbox(const json_t *messages)
{
	json_t *options = json_object();

	for (size_t i = 0; i < json_array_size(messages); i++) {
		const json_t *m = json_array_get(messages, i);
		const char *mailbox = json_get_text(m, "mailbox"), *before = json_get_text(options, mailbox);

		(void)json_object_set_new(options, mailbox,
		                          json_sprintf("%s%s%" PRIu64, before,
		                                       before[0] != '\0' ? "," : "--uid=", json_get_number(m, "uid")));
	}
	return options;
}

static json_t *restore_messages(struct api_call *call, const json_t *messages)
{
	json_t *by_mailbox = uid_options_by_mailbox(messages), *option;
	const char *mailbox;
	uint64_t count = 0;

	json_object_foreach (by_mailbox, mailbox, option) {
		json_t *result = run_undelete(call, "undelete --internal", json_pack("[O]", option), mailbox);

		if (result == NULL)
			break;
		count += json_get_number(result, "restored");
		json_decref(result);
	}
	json_decref(by_mailbox);
	if (call->error_status != 0 && count > 0)
		(void)fault_context(&call->error, "only %" PRIu64 " of the messages were restored", count);
	return call->error_status == 0 ? json_pack("{s:I}", "restored", (json_int_t)count) : NULL;
}

json_t *deleted_messages_restore(struct api_call *call)
{
	const char *inbox = deleted_mail_inbox(call);
	const json_t *ids = inbox != NULL ? chosen_ids(call, MAX_RESTORED_MESSAGES) : NULL;
	json_t *options = ids != NULL ? uid_option_of_ids(call, ids) : NULL;
	json_t *messages = options != NULL ? select_by_id(call, read_messages(call, inbox, options), ids) : NULL;
	json_t *result = messages != NULL && check_quota(call, messages) ? restore_messages(call, messages) : NULL;

	json_decref(messages);
	return result;
}

/* ---- folders ---- */

static json_t *read_folders(struct api_call *call, const char *inbox)
{
	json_t *items = take_member(run_undelete(call, "undelete --internal --list --all --folders", NULL, inbox),
	                            "mailboxes");

	for (size_t i = 0; i < json_array_size(items); i++) {
		json_t *f = json_array_get(items, i);
		const struct bytes id = bytes_from(bytes_of(json_get_text(f, "kept_as")),
		                                   strlen(KEPT_PREFIX) + strlen(inbox));

		(void)json_object_set_new(f, "id", json_sprintf("%.*s", BYTES_FMT(id)));
		(void)json_object_set_new(f, "folder", folder_name(inbox, json_get_text(f, "name")));
	}
	return items;
}

json_t *deleted_folders_list(struct api_call *call)
{
	const char *inbox = deleted_mail_inbox(call);

	return inbox != NULL ? newest_first_page(call, read_folders(call, inbox), "deleted", "id", "folder") : NULL;
}

/* Parents come before their subfolders. Of folders with one name the newest comes first, and so gets the name. */
static int compare_restore_order(const void *a, const void *b)
{
	const json_t *x = *(const json_t *const *)a, *y = *(const json_t *const *)b;
	const int order = strcmp(json_get_text(x, "name"), json_get_text(y, "name"));

	return order != 0 ? order : strcmp(json_get_text(y, "deleted"), json_get_text(x, "deleted"));
}

static bool restore_folder(struct api_call *call, const char *inbox, const json_t *folder, json_t *restored)
{
	json_t *rows = take_member(run_undelete(call, "undelete --internal --folders", NULL,
	                                        json_get_text(folder, "kept_as")),
	                           "mailboxes");
	const json_t *row = json_array_get(rows, 0);

	if (row != NULL)
		(void)json_array_append_new(restored,
		                            json_pack("{s:s, s:o, s:I}", "folder", json_get_text(folder, "folder"),
		                                      "restored_as",
		                                      folder_name(inbox, json_get_text(row, "restored_as")), "messages",
		                                      (json_int_t)json_get_number(row, "messages")));
	else if (json_array_size(restored) > 0)
		(void)fault_context(&call->error, "only %zu of the folders were restored", json_array_size(restored));
	json_decref(rows);
	return call->error_status == 0;
}

static json_t *restore_folders(struct api_call *call, const char *inbox, const json_t *folders)
{
	const json_t *sorted[MAX_RESTORED_FOLDERS] = { 0 };
	json_t *restored = json_array();
	size_t count = 0;

	for (; count < json_array_size(folders) && count < MAX_RESTORED_FOLDERS; count++)
		sorted[count] = json_array_get(folders, count);
	qsort(sorted, count, sizeof(const json_t *), compare_restore_order);
	for (size_t i = 0; i < count; i++) {
		if (!restore_folder(call, inbox, sorted[i], restored)) {
			json_decref(restored);
			return NULL;
		}
	}
	return json_pack("{s:o}", "folders", restored);
}

json_t *deleted_folders_restore(struct api_call *call)
{
	const char *inbox = deleted_mail_inbox(call);
	const json_t *ids = inbox != NULL ? chosen_ids(call, MAX_RESTORED_FOLDERS) : NULL;
	json_t *folders = ids != NULL ? select_by_id(call, read_folders(call, inbox), ids) : NULL;
	json_t *result = folders != NULL && check_quota(call, folders) ? restore_folders(call, inbox, folders) : NULL;

	json_decref(folders);
	return result;
}
