/* cmd_user_held.c - `roost user blocked` and `roost user confirm`: users who cannot log in (docs/disaster.md). */
#include <stdlib.h>
#include <string.h>

#include "account_login.h"
#include "arena_grow.h"
#include "command.h"
#include "device.h"
#include "record_labels.h"
#include "registry_remote.h"
#include "user_logins.h"

struct blocked_user {
	const char *id, *name;
	bool is_held, is_disabled;
	bool is_confirmed; /* a result */
};

struct blocked_users {
	const struct args *args;
	struct blocked_user **at;
	size_t count, capacity;
};

static void add_blocked_user(struct blocked_users *b, struct bytes id, const struct account *a)
{
	struct blocked_user *u = arena_alloc(b->args->arena, sizeof(*u));

	*u = (struct blocked_user){ .id = arena_str(b->args->arena, id),
		                    .name = arena_str(b->args->arena, bytes_of(a->name)),
		                    .is_held = json_get_flag(a->record, "held"),
		                    .is_disabled = json_get_flag(a->record, "disabled") };
	b->at = arena_grow(b->args->arena, b->at, b->count, &b->capacity, sizeof(u));
	b->at[b->count++] = u;
}

static bool collect_blocked(void *arg, struct bytes id, const json_t *record)
{
	struct account a;

	account_from_record("", record, &a);
	if (a.state != ACCOUNT_DELETED && !account_check_enabled(&a, NULL))
		add_blocked_user(arg, id, &a);
	return true;
}

static int compare_blocked(const void *a, const void *b)
{
	return strcmp((*(struct blocked_user *const *)a)->name, (*(struct blocked_user *const *)b)->name);
}

static bool find_all_blocked(void *arg, struct registry_txn *t, struct fault *why)
{
	struct blocked_users *b = arg;

	(void)why;
	b->count = 0;
	registry_find_sorted(t, &(struct registry_query){ .kind = ACCOUNT_RECORDS, .label = BYTES_LIT(LABEL_BLOCKED) },
	                     BYTES_NONE, collect_blocked, b);
	if (b->count > 0)
		qsort(b->at, b->count, sizeof(b->at[0]), compare_blocked);
	return true;
}

static bool run_user_blocked(const struct args *a, struct fault *why)
{
	static const struct table_column columns[] = {
		{ .key = "name", .heading = "USER", .width = -24 },
		{ .key = "held", .heading = "HELD", .width = -5 },
		{ .key = "disabled", .heading = "DISABLED" },
		{ 0 },
	};
	struct blocked_users b = { .args = a };
	const bool ok = registry_remote_once(a->config, find_all_blocked, &b, why);

	if (ok)
		printer_list(a->out, "users", columns);
	for (size_t i = 0; ok && i < b.count; i++)
		PRINTER_ROW(a->out, cell_str(b.at[i]->name), cell_bool(b.at[i]->is_held),
		            cell_bool(b.at[i]->is_disabled));
	return ok;
}

static bool find_named_user(void *arg, struct registry_txn *t, struct fault *why)
{
	struct blocked_users *b = arg;
	const char *name = b->args->operands[0];
	struct account a;

	b->count = 0;
	if (!login_account_find(t, b->args->config, bytes_of(name), &a))
		return fault_set(why, FAULT_CLIENT, "there is no user %s", name);
	add_blocked_user(b, bytes_of(a.id), &a);
	return true;
}

static bool confirm_login(void *arg, struct registry_txn *t, struct fault *why)
{
	struct blocked_user *u = arg;
	struct account a;

	(void)why;
	u->is_confirmed = account_by_id(t, bytes_of(u->id), &a) && json_get_flag(a.record, "held");
	if (u->is_confirmed) {
		u->is_disabled = json_get_flag(a.record, "disabled");
		account_confirm_login(t, &a);
	}
	return true;
}

static bool confirm_logins(struct blocked_users *b, struct registry_remote *r, struct fault *why)
{
	for (size_t next = 0; next < b->count;) {
		void *batch[REGISTRY_REMOTE_MAX_UPDATES];
		size_t size = 0;

		for (; size < REGISTRY_REMOTE_MAX_UPDATES && next < b->count; next++) {
			if (b->at[next]->is_held)
				batch[size++] = b->at[next];
		}
		if (size > 0 && !registry_remote_run_all(r, confirm_login, batch, size, why))
			return fault_context(why, "some logins may still be held; repeat the command");
	}
	return true;
}

static bool collect_held_domain(void *domains, struct bytes domain, const json_t *record)
{
	if (devices_are_held(record))
		(void)json_array_append_new(domains, json_stringn((const char *)domain.p, domain.n));
	return true;
}

static bool find_held_domains(void *domains, struct registry_txn *t, struct fault *why)
{
	(void)json_array_clear(domains);
	registry_list(t, DEVICE_RECORDS, BYTES_NONE, BYTES_NONE, collect_held_domain, domains);
	return true;
}

static bool confirm_devices_of_domain(void *name, struct registry_txn *t, struct fault *why)
{
	const struct bytes domain = bytes_of(json_string_value(name));

	if (registry_get(t, DEVICE_RECORDS, domain) != NULL)
		devices_set_held(registry_edit(t, DEVICE_RECORDS, domain), false);
	return true;
}

static bool confirm_all_devices(const struct args *a, struct registry_remote *r, struct fault *why)
{
	json_t *domains = command_keep_json(a, json_array()), *domain;
	size_t i;

	if (!registry_remote_run(r, find_held_domains, domains, why))
		return false;
	json_array_foreach (domains, i, domain) {
		if (!registry_remote_run(r, confirm_devices_of_domain, domain, why))
			return fault_context(why, "some devices may still be held; repeat the command");
		printer_text(a->out, "The devices of %s are confirmed.\n", json_string_value(domain));
	}
	return true;
}

static void report_confirmed(const struct blocked_users *b, struct printer *out)
{
	size_t confirmed = 0, disabled = 0;

	for (size_t i = 0; i < b->count; i++) {
		confirmed += b->at[i]->is_confirmed;
		disabled += b->at[i]->is_confirmed && b->at[i]->is_disabled;
	}
	printer_field(out, "confirmed", cell_number(confirmed));
	printer_field(out, "disabled", cell_number(disabled));
	if (b->args->count == 0)
		printer_text(out, "%zu confirmed, of which %zu still disabled\n", confirmed, disabled);
	else
		printer_text(out, "The login of %s is %s.%s\n", b->at[0]->name,
		             confirmed > 0 ? "confirmed" : "not held",
		             b->at[0]->is_disabled ? " The account stays disabled." : "");
}

static bool run_user_confirm(const struct args *a, struct fault *why)
{
	struct blocked_users b = { .args = a };
	struct registry_remote *r = registry_remote_open(a->config, NULL, why);
	bool ok = r != NULL && registry_remote_run(r, a->count == 0 ? find_all_blocked : find_named_user, &b, why) &&
	          confirm_logins(&b, r, why);

	if (ok && a->count == 0)
		ok = confirm_all_devices(a, r, why);
	registry_remote_close(&r);
	if (ok)
		report_confirmed(&b, a->out);
	return ok;
}

/* clang-format off */
const struct cli_command roost_user_blocked = {
	.name = "user blocked",
	.summary = "List the users who are disabled, or whose logins are held",
	.description = "These users receive mail, but cannot log in. `roost user enable` allows a disabled user again, "
	               "and `roost user confirm` accepts a login that is held because it came from a backup.",
	.example = "roost user blocked",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_user_blocked,
};

const struct cli_command roost_user_confirm = {
	.name = "user confirm",
	.summary = "Accept a login that was restored from a backup",
	.operands = "[NAME]",
	.description = "Accepts the password and the application passwords of a held login, as they were in the backup. "
	               "A disabled user stays disabled. See disaster.md.",
	.example = "roost user confirm fred\n"
	           "roost user confirm --all",
	.options = OPTIONS(
		{ .name = "--all", .help = "Accept all held logins and devices." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.check = args_check_name_or_all,
	.run = run_user_confirm,
};
/* clang-format on */
