/* cmd_user_switch.c - `roost user switch`: records the switch of imported users without the old server, which may be
 * gone. */
#include "arena_grow.h"
#include "command.h"
#include "import_record.h"
#include "registry_remote.h"

struct switching_user {
	const char *id;
	bool is_changed;
};

struct switching_users {
	const struct args *args;
	void **at; /* struct switching_user */
	size_t count, capacity;
};

static void add_switching_user(struct switching_users *s, struct bytes id)
{
	struct arena *arena = s->args->arena;
	struct switching_user *u = arena_alloc(arena, sizeof(*u));

	*u = (struct switching_user){ .id = arena_str(arena, id) };
	s->at = arena_grow(arena, s->at, s->count, &s->capacity, sizeof(*s->at));
	s->at[s->count++] = u;
}

static bool add_if_unswitched(void *arg, struct bytes id, const json_t *record)
{
	struct account a;

	account_from_record("", record, &a);
	if (a.state == ACCOUNT_DELETED || import_record_has_switch(&a))
		return true;
	if (import_record_old_name(&a)[0] != '\0' || import_record_source_since(&a) != 0 ||
	    import_record_login_file(&a) != 0)
		add_switching_user(arg, id);
	return true;
}

static bool find_switching_users(void *arg, struct registry_txn *t, struct fault *why)
{
	struct switching_users *s = arg;
	struct account a;

	s->count = 0;
	if (s->args->count == 0) {
		registry_list(t, ACCOUNT_RECORDS, BYTES_NONE, BYTES_NONE, add_if_unswitched, s);
		return !registry_has_failed(t, why);
	}
	if (!registry_remote_account(t, s->args->config, s->args->operands[0], &a, why))
		return false;
	add_switching_user(s, bytes_of(a.id));
	return true;
}

static bool record_user_switch(void *arg, struct registry_txn *t, struct fault *why)
{
	struct switching_user *u = arg;
	struct account a;

	u->is_changed = false;
	if (!account_by_id(t, bytes_of(u->id), &a) || a.state == ACCOUNT_DELETED || import_record_has_switch(&a))
		return true;
	import_record_set_switched(t, &a, true);
	u->is_changed = true;
	return true;
}

static bool switch_users(struct switching_users *s, struct registry_remote *r, struct fault *why)
{
	if (!registry_remote_run(r, find_switching_users, s, why))
		return false;
	for (size_t next = 0; next < s->count; next += REGISTRY_REMOTE_MAX_UPDATES) {
		const size_t left = s->count - next;
		const size_t size = left < REGISTRY_REMOTE_MAX_UPDATES ? left : REGISTRY_REMOTE_MAX_UPDATES;

		if (!registry_remote_run_all(r, record_user_switch, s->at + next, size, why))
			return fault_context(why, "some users may not be switched; repeat the command");
	}
	return true;
}

static bool run_user_switch(const struct args *a, struct fault *why)
{
	struct switching_users s = { .args = a };
	struct registry_remote *r = registry_remote_open(a->config, NULL, why);
	const bool ok = r != NULL && switch_users(&s, r, why);
	size_t switched = 0;

	registry_remote_close(&r);
	if (!ok)
		return false;
	for (size_t i = 0; i < s.count; i++)
		switched += ((const struct switching_user *)s.at[i])->is_changed;
	printer_field(a->out, "switched", cell_number(switched));
	printer_text(a->out, "%zu newly switched. Later imports only add to switched users.\n", switched);
	return true;
}

/* clang-format off */
const struct cli_command roost_user_switch = {
	.name = "user switch",
	.summary = "Record that an imported user already works in Roost",
	.operands = "[NAME]",
	.description = "Records the switch without a last import or a check, so it works when the old server is gone. "
	               "The status then no longer reports the user's new mail as hidden, and later imports only add. "
	               "While the old server runs, use `roost import --switch` instead.",
	.example = "roost user switch fred\n"
	           "roost user switch --all",
	.options = OPTIONS(
		{ .name = "--all", .help = "Switch all users who came from an IMAP server or a passwd-file." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.check = args_check_name_or_all,
	.run = run_user_switch,
};
/* clang-format on */
