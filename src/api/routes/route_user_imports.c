/* route_user_imports.c - creates many users in one job, from a table for `roost user create --csv`. */
#include <string.h>

#include "api_names.h"
#include "new_users.h"
#include "route_values.h"
#include "typed_text.h"
#include "user_checks.h"

#define MAX_IMPORTED_USERS 10000
#define TABLE_FILE "/dev/stdin"

static void add_csv_cell(struct buffer *table, const char *text, char end)
{
	buffer_add_u8(table, '"');
	for (; text != NULL && *text != '\0'; text++) {
		if (*text == '"')
			buffer_add_u8(table, '"');
		buffer_add_u8(table, (uint8_t)*text);
	}
	buffer_addf(table, "\"%c", end);
}

static bool add_imported_user(struct api_call *call, const json_t *user, struct buffer *table)
{
	const char *display_name = json_get_text(user, "display_name"), *server = json_get_text(user, "server");
	const char *name = api_any_user(call, json_get_text(user, "name")), *hash, *quota;
	struct account a;
	struct fault why;

	if (name == NULL || !user_check_new_name(call, name) ||
	    !route_size(call, json_object_get(user, "quota"), &quota) ||
	    !user_read_assigned_password(call, NULL, user, &hash))
		return false;
	if (server[0] != '\0' && call->caller.domain != NULL)
		return api_fail(call, 403, "only the cluster's administrator can choose a server");
	if (!display_name_check(bytes_of(display_name), &why))
		return route_refuse(call, 422, &why);
	/* The command trims names, and would create a user whose name was not checked. */
	if (name[0] == '\0' || typed_trim(bytes_of(name)).n < strlen(name))
		return api_fail(call, 422, "a name must not be empty, or begin or end with a space");
	if (hash != NULL &&
	    (!account_by_name(call->registry, call->config, bytes_of(name), &a) || a.state != ACCOUNT_ACTIVE) &&
	    !user_check_not_in_file(call, name))
		return false;
	add_csv_cell(table, name, ',');
	add_csv_cell(table, hash, ',');
	add_csv_cell(table, display_name, ',');
	add_csv_cell(table, quota != NULL && strcasecmp(quota, "none") != 0 ? quota : NULL, ',');
	add_csv_cell(table, server, '\n');
	return true;
}

static bool write_user_table(struct api_call *call, struct buffer *table)
{
	const json_t *users = json_object_get(call->input, "users");

	if (json_array_size(users) == 0 || json_array_size(users) > MAX_IMPORTED_USERS)
		return api_fail(call, 422, "give 1 to %d users", MAX_IMPORTED_USERS);
	buffer_add_str(table, "name,hash,display_name,quota,server\n");
	for (size_t i = 0; i < json_array_size(users); i++) {
		if (!add_imported_user(call, json_array_get(users, i), table))
			return fault_context(&call->error, "users[%zu]", i);
	}
	buffer_add_u8(table, '\0');
	return true;
}

static size_t count_outcome(const json_t *users, const char *outcome)
{
	size_t count = 0;

	for (size_t i = 0; i < json_array_size(users); i++)
		count += strcmp(json_get_text(json_array_get(users, i), "result"), outcome) == 0;
	return count;
}

/* The command names a line of the table, in which the first user is in line 2. */
static void name_refused_item(struct fault *error)
{
	const struct fault old = *error;
	const struct bytes prefix = BYTES_LIT(TABLE_FILE ": line "), rest = bytes_from(bytes_of(old.what), prefix.n);
	const size_t colon = bytes_find(rest, ':');
	uint64_t line;

	if (bytes_starts(bytes_of(old.what), prefix) && bytes_to_u64(bytes_sub(rest, 0, colon), UINT32_MAX, &line) &&
	    line >= 2)
		(void)fault_set(error, old.kind, "users[%u]%.*s", (unsigned)line - 2,
		                BYTES_FMT(bytes_from(rest, colon)));
}

/* The job's output names the users who were not created. */
static json_t *report_import(struct api_call *call, const json_t *users, bool has_failed)
{
	const size_t created = count_outcome(users, "created"), existed = count_outcome(users, "existed");

	if (!has_failed)
		return json_pack("{s:I s:I}", "created", (json_int_t)created, "existed", (json_int_t)existed);
	if (users == NULL)
		name_refused_item(&call->error);
	else
		(void)fault_context(&call->error, "%zu created, %zu existed, %zu wait for their server, %zu failed",
		                    created, existed, count_outcome(users, "pending"), count_outcome(users, "failed"));
	return NULL;
}

static json_t *import_users(struct api_call *call)
{
	struct buffer table = { 0 };
	json_t *result, *report = NULL;

	if (write_user_table(call, &table)) {
		result = api_run_with(call, "user create --csv=" TABLE_FILE, NULL, NULL, (const char *)table.p);
		report = report_import(call,
		                       json_object_get(result != NULL ? result : api_failed_output(call), "users"),
		                       result == NULL);
		json_decref(result);
	}
	buffer_fini(&table);
	return report;
}

/* clang-format off */
const struct api_route user_imports_routes[] = {
	{ "POST", "/user-imports", "importUsers", "Create many users",
	  .description = "All users are checked before any is created. Users who exist are kept as they are. The job "
	                 "fails unless all have their INBOX in the end.",
	  .scope = "users", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(
		{ "users",
		  "[{name:string password?:string password_hash?:string display_name?:string|null quota?:" SIZE_TYPE
		  " server?:string}]",
		  .help = "Up to 10,000 users, each as for `POST /users`.", .flags = API_REQUIRED | API_SECRET }),
	  .result = "{created:integer existed:integer}", .is_job = true,
	  .command = "user create", .handle = import_users },
	{ 0 },
};
/* clang-format on */
