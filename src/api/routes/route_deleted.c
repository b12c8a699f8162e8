/* route_deleted.c - the administrators' routes for expunged messages, deleted folders and deleted users. */
#include <string.h>

#include "api_names.h"
#include "change.h"
#include "cluster.h"
#include "cluster_common.h"
#include "cluster_pages.h"
#include "deleted_mail.h"
#include "domain.h"
#include "names.h"
#include "new_users.h"
#include "route_values.h"
#include "undelete_overview.h"
#include "user_checks.h"
#include "utc.h"

static bool is_name_taken(struct api_call *call, const char *user)
{
	return !account_check_name_free(call->registry, call->config, bytes_of(user), &(struct fault){ 0 });
}

static bool note_deleted_account(void *ids, const struct change *c)
{
	if (c->kind == CHANGE_DELETE && c->account[0] != '\0')
		registry_set_flag(ids, c->account, true);
	return true;
}

/* An object whose keys are the accounts that were deleted after the caller's domain was created again. Unlike the times
 * of deletions, it does not depend on the hosts' clocks. NULL if no earlier domain of that name is recorded. */
static json_t *deletions_since_recreation(struct api_call *call)
{
	const uint64_t after = json_get_number(domain_find(call->registry, bytes_of(call->caller.domain)),
	                                       "after_change");
	json_t *ids = after > 0 ? json_object() : NULL;

	if (ids != NULL)
		change_each(call->registry, after, note_deleted_account, ids);
	return ids;
}

/* A domain that was deleted and created again may be another customer's. */
static bool may_see_deleted_user(struct api_call *call, const json_t *user, const json_t *recent)
{
	const char *own = call->caller.domain;
	char created[UTC_TEXT];

	if (own == NULL)
		return true;
	if (recent != NULL && !json_get_flag(recent, json_get_text(user, "account")))
		return false;
	utc_text((int64_t)json_get_number(domain_find(call->registry, bytes_of(own)), "created"), UTC_READABLE,
	         created);
	return route_is_in_domain(call, bytes_of(json_get_text(user, "user")), own) &&
	       strcmp(json_get_text(user, "deleted"), created) >= 0;
}

/* OPTIONS are given. */
static json_t *read_deleted_users(struct api_call *call, json_t *options)
{
	json_t *all = take_member(api_run_with(call, "undelete --list --users", options, NULL, NULL), "users");
	json_t *visible = all != NULL ? json_array() : NULL;
	json_t *recent = deletions_since_recreation(call);

	for (size_t i = 0; i < json_array_size(all); i++) {
		json_t *user = json_array_get(all, i);

		(void)json_object_set_new(user, "name_taken",
		                          json_boolean(is_name_taken(call, json_get_text(user, "user"))));
		if (may_see_deleted_user(call, user, recent))
			(void)json_array_append(visible, user);
	}
	json_decref(recent);
	json_decref(all);
	return visible;
}

static json_t *option_for_callers_domain(const struct api_call *call)
{
	struct arena a = { 0 };
	const struct bytes prefix = cluster_domain_prefix(call->config, bytes_of(call->caller.domain), &a);
	json_t *options = json_pack("[o]", json_sprintf("--prefix=%s", arena_str(&a, prefix)));

	arena_fini(&a);
	return options;
}

static json_t *option_with_inbox(struct api_call *call, const char *option, const char *user, const char *suffix)
{
	const struct names names = names_of(call->config, BYTES_NONE, true);
	struct buffer name = { 0 }, inbox = { 0 };
	json_t *options;

	domain_spell_user(call->config, bytes_of(user), &name);
	names_inbox(&names, buffer_bytes(&name), &inbox);
	options = json_pack("[o]", json_sprintf("%s=%.*s%s", option, BYTES_FMT(buffer_bytes(&inbox)), suffix));
	buffer_fini(&name);
	buffer_fini(&inbox);
	return options;
}

/* The command can cut the page only if all its rows are shown. */
static json_t *list_deleted_users(struct api_call *call)
{
	const char *after = api_text(call, "after");
	json_t *options = option_for_callers_domain(call);

	if (call->caller.domain == NULL && bytes_of(api_text(call, "q")).n == 0 &&
	    (after == NULL || deleted_user_id_parse(after, &(uint64_t){ 0 }))) {
		(void)json_array_append_new(options, json_sprintf("--limit=%zu", api_page_limit(call) + 1));
		route_add_option(options, "--after", after);
	}
	return newest_first_page(call, read_deleted_users(call, options), "deleted", "user", "user");
}

static const char *search_deleted_inbox(struct api_call *call, const char *user, json_t *options)
{
	json_t *users = read_deleted_users(call, options);
	const char *inbox = NULL;

	for (size_t i = 0; i < json_array_size(users); i++) {
		const json_t *one = json_array_get(users, i);

		if (names_same_user(call->config, bytes_of(json_get_text(one, "user")), bytes_of(user)))
			inbox = registry_copy(call->registry, bytes_of(json_get_text(one, "mailbox")));
	}
	json_decref(users);
	return inbox;
}

/* The internal name of the deleted USER's INBOX; NULL after api_fail(). It may have another spelling of the name. */
static const char *find_deleted_inbox(struct api_call *call, const char *user)
{
	const char *inbox = search_deleted_inbox(call, user, option_with_inbox(call, "--prefix", user, "."));

	if (inbox == NULL && call->error_status == 0)
		inbox = search_deleted_inbox(call, user, option_for_callers_domain(call));
	return inbox != NULL || call->error_status != 0 ? inbox
	                                                : api_fail(call, 404, "no deleted user %s is kept", user);
}

/* A domain keeps its deleted administrators, so that they have the role again after a restore. */
static bool was_domain_admin(struct api_call *call, const char *user)
{
	const json_t *domain = domain_find(call->registry, domain_of_user(call->config, bytes_of(user)));
	const json_t *admins = json_object_get(domain, "admins");
	struct account a;

	for (size_t i = 0; i < json_array_size(admins); i++) {
		if (account_by_id(call->registry, bytes_of(json_string_value(json_array_get(admins, i))), &a) &&
		    a.state == ACCOUNT_DELETED && names_same_user(call->config, bytes_of(a.name), bytes_of(user)))
			return true;
	}
	return false;
}

/* The user's password works again, so the caller needs the rights to create such a user. */
static bool check_may_revive(struct api_call *call, const char *user)
{
	if (!route_check_scopes(call, "users", "restoring a user"))
		return false;
	if (!was_domain_admin(call, user))
		return !user_is_domain_admin(call, user) || user_check_name(call, user);
	if (call->caller.domain != NULL)
		return api_fail(call, 403,
		                "%s administered the domain, so only the cluster's administrator can do that", user);
	return route_check_admin_scopes(call, "restoring an administrator") && user_check_confirmed(call);
}

/* It refuses before the job starts. */
static const char *restorable_user(struct api_call *call, const char *text)
{
	const char *user = api_any_user(call, text);

	if (user == NULL || find_deleted_inbox(call, user) == NULL || !check_may_revive(call, user))
		return NULL;
	if (api_text(call, "as") == NULL && is_name_taken(call, user))
		return api_fail(call, 409, "the name %s is in use again; send `as` with another name", user);
	return user;
}

/* The rules are those for renaming a user. */
static const char *free_user_name(struct api_call *call, const char *text)
{
	const char *user = api_any_user(call, text);
	struct cluster cluster;
	struct fault why;
	bool ok;

	if (user == NULL || !user_check_name(call, user))
		return NULL;
	if (is_name_taken(call, user))
		return api_fail(call, 409, "the name %s is in use", user);
	ok = cluster_read(call->config, &cluster, &why) &&
	     new_user_check_name(call->config, &cluster, bytes_of(user), &why);
	cluster_fini(&cluster);
	if (!ok)
		return api_fail_with(call, &why);
	return user_check_not_in_file(call, user) ? user : NULL;
}

static json_t *restore_user(struct api_call *call)
{
	const char *user = api_text(call, "user"), *as = api_text(call, "as"), *inbox = find_deleted_inbox(call, user);
	uint64_t messages = 0;
	json_t *rows, *result;

	if (inbox == NULL)
		return NULL;
	rows = take_member(api_run_with(call, "undelete --internal --folders",
	                                as != NULL ? option_with_inbox(call, "--as", as, "") : NULL,
	                                json_pack("[s]", inbox), NULL),
	                   "mailboxes");
	if (rows == NULL)
		return refusal_as(call, 409, NULL);
	for (size_t i = 0; i < json_array_size(rows); i++)
		messages += json_get_number(json_array_get(rows, i), "messages");
	result = json_pack("{s:s, s:I, s:I}", "user", as != NULL ? as : user, "folders",
	                   (json_int_t)json_array_size(rows), "messages", (json_int_t)messages);
	json_decref(rows);
	return result;
}

/* clang-format off */
#define USER_INPUT { .name = "user", .help = "The name of the user.", .flags = API_REQUIRED, .resolve = user_of_content }

const struct api_route deleted_routes[] = {
	{ "GET", "/users/{user}/deleted-messages", "listDeletedMessages", "List a user's expunged messages",
	  .description = "The latest deletion comes first, and `q` searches the sender, subject and folder. A server "
	                 "of an earlier release reports no sender, subject or date.",
	  .scope = "mail", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(USER_INPUT),
	  .result = DELETED_MESSAGE_TYPE, .page_key = "id", .command = "undelete", .handle = deleted_messages_list },
	{ "POST", "/users/{user}/deleted-messages/restore", "restoreDeletedMessages", "Restore expunged messages",
	  .description = "The messages return to their folders with new UIDs. Those that are no longer kept are skipped.",
	  .scope = "mail", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(USER_INPUT, DELETED_IDS_INPUT),
	  .result = RESTORED_MESSAGES_TYPE, .command = "undelete", .handle = deleted_messages_restore },
	{ "GET", "/users/{user}/deleted-folders", "listDeletedFolders", "List a user's deleted folders",
	  .description = "The latest deletion comes first. Each subfolder is an item of its own.",
	  .scope = "mail", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(USER_INPUT),
	  .result = DELETED_FOLDER_TYPE, .page_key = "id", .command = "undelete", .handle = deleted_folders_list },
	{ "POST", "/users/{user}/deleted-folders/restore", "restoreDeletedFolders", "Restore deleted folders",
	  .description = "If a folder's name is in use again, it gets a suffix with the time of its deletion.",
	  .scope = "mail", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(USER_INPUT, DELETED_IDS_INPUT),
	  .result = RESTORED_FOLDERS_TYPE, .command = "undelete", .handle = deleted_folders_restore },
	{ "GET", "/deleted-users", "listDeletedUsers", "List the deleted users who can be restored",
	  .description = "The latest deletion comes first. Of several users with one name, only the last is listed.",
	  .scope = "mail", .role = API_DOMAIN_ADMIN,
	  .result = "{user:string deleted:time server:string folders:integer messages:integer name_taken:boolean}",
	  .page_key = "user", .command = "undelete", .handle = list_deleted_users },
	{ "POST", "/deleted-users/{user}/restore", "restoreDeletedUser", "Restore a deleted user",
	  .description = "The user gets their mail, password, aliases and groups back. A token also needs the scope "
	                 "`users:write`. Only the cluster's administrator can restore a domain's administrator.",
	  .scope = "mail", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(
		{ .name = "user", .help = "The name that the user had.", .flags = API_REQUIRED, .resolve = restorable_user },
		{ .name = "as", .help = "A new name for the user.", .resolve = free_user_name }),
	  .result = "{user:string folders:integer messages:integer}", .is_job = true, .command = "undelete", .handle = restore_user },
	{ 0 },
};
/* clang-format on */
