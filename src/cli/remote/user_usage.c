/* user_usage.c - sends the call of user_usage_wire.h, and reads its lines. */
#include "user_usage.h"

#include <inttypes.h>
#include <string.h>

#include "master_call.h"
#include "user_usage_wire.h"

static void add_usage(struct user_usages *u, struct bytes line)
{
	struct user_usage *usage = arena_zalloc(&u->arena, sizeof(*usage));
	struct bytes last_login;

	if (!bytes_to_u64(bytes_cut(&line, '\t'), INT64_MAX, &usage->used))
		return;
	if (!bytes_to_u64(bytes_cut(&line, '\t'), INT64_MAX, &usage->quota_kb))
		usage->quota_kb = UINT64_MAX;
	last_login = bytes_cut(&line, '\t');
	usage->last_login = last_login.n > 0 ? arena_str(&u->arena, last_login) : NULL;
	(void)map_put(&u->by_name, line, usage);
}

bool user_usages_read(struct user_usages *u, const struct config *config, const char *server, json_t *users,
                      struct fault *why)
{
	struct master_call call;
	json_t *response;
	bool ok;

	master_call_open_server(&call, config, server);
	call.patience_ms = 0;
	response = master_call_send(&call, USER_USAGE_CALL, json_pack("{s:O*}", "users", users), BYTES_NONE, why);
	ok = response != NULL;
	for (struct bytes rest = buffer_bytes(&call.reply); ok && rest.n > 0;)
		add_usage(u, bytes_cut(&rest, '\n'));
	u->is_too_old = call.is_too_old;
	json_decref(response);
	master_call_close(&call);
	return ok || fault_context(why, "the usage of the users on %s is not known", server);
}

void user_usages_fini(struct user_usages *u)
{
	map_fini(&u->by_name);
	arena_fini(&u->arena);
}

const char *user_rank_figure(enum user_order order, const struct user_usage *usage, const char *last_login,
                             struct arena *a)
{
	if (order == USERS_BY_USED && usage != NULL)
		return arena_printf(a, "%020" PRIu64, usage->used);
	return order == USERS_BY_LAST_LOGIN && last_login != NULL ? last_login : "";
}

int user_rank_compare(const void *a, const void *b)
{
	const struct user_rank *x = a, *y = b;
	const int order = strcmp(y->figure, x->figure);

	return order != 0 ? order : strcmp(x->name, y->name);
}
