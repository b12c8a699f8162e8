/* new_users.c - the users are divided into groups that fit into one update each. */
#include "new_users.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "account_login.h"
#include "source_account.h"
#include "arena_grow.h"
#include "clock.h"
#include "domain.h"
#include "drained.h"
#include "location.h"
#include "missing.h"
#include "names.h"
#include "policy.h"
#include "quota_size.h"
#include "strict_accounts.h"
#include "user_name.h"
#include "utf8.h"
#include "user_domain.h"

#define GROUP_SIZE 12     /* a user involves up to 10 records */
#define PATIENCE_MS 15000 /* without any progress */
#define SHORT_PAUSE_MS 2  /* between two looks at the accounts; it doubles */
#define LONG_PAUSE_MS 100
#define USERS_PER_PAUSE_MS 20 /* a look at many users takes the directory's time */

bool new_user_check_name(const struct config *config, const struct cluster *c, struct bytes name, struct fault *why)
{
	const struct names names = names_of(config, name, false);

	if (!names_check_new_user(&names, name, why)) {
		(void)user_check_address(name, why); /* its message is more helpful, if it has one */
		return false;
	}
	if (cluster_server(c, name) != NULL)
		return fault_set(why, FAULT_CLIENT, "%.*s is a server's account; choose another name", BYTES_FMT(name));
	if (auth_is_admin(config, name) || auth_is_daemon(config, name) ||
	    user_name_is_listed(config, "lmtp_admins", name) ||
	    user_name_same(config, name, bytes_of(config_string(config, "mupdate_authname"))) ||
	    user_name_same(config, name, bytes_of(config_string(config, "proxy_authname"))))
		return fault_set(why, FAULT_CLIENT,
		                 "%.*s is a privileged account; choose another name, and add an alias",
		                 BYTES_FMT(name));
	return true;
}

struct new_user *new_users_add(struct new_users *users, struct bytes name, struct fault *why)
{
	const char *given, *spelled;
	struct buffer canonical = { 0 };
	struct new_user *u;

	user_name_canonical(users->config, user_name_short(users->config, name), &canonical);
	given = spelled = arena_str(&users->arena, buffer_bytes(&canonical));
	buffer_clear(&canonical);
	domain_spell_user(users->config, name, &canonical);
	if (!bytes_equal_str(buffer_bytes(&canonical), given))
		spelled = arena_str(&users->arena, buffer_bytes(&canonical));
	buffer_fini(&canonical);
	if (!new_user_check_name(users->config, users->cluster, name, why) ||
	    (spelled != given && !new_user_check_name(users->config, users->cluster, bytes_of(spelled), why)))
		return NULL;
	if (users->count == NEW_USERS_MAX) {
		(void)fault_set(why, FAULT_LIMIT, "one command can create at most %d users", NEW_USERS_MAX);
		return NULL;
	}
	users->at = arena_grow(&users->arena, users->at, users->count, &users->capacity, sizeof(*users->at));
	u = &users->at[users->count++];
	*u = (struct new_user){ .name = spelled,
		                .given = given,
		                .hash = "",
		                .display_name = "",
		                .where = "",
		                .problem = "",
		                .server = "" };
	return u;
}

bool display_name_check(struct bytes text, struct fault *why)
{
	if (text.n > DISPLAY_NAME_MAX)
		return fault_set(why, FAULT_CLIENT, "the display name is too long (limit: %d bytes)", DISPLAY_NAME_MAX);
	return utf8_is_printable(text) ||
	       fault_set(why, FAULT_CLIENT, "a display name must be UTF-8, without control characters");
}

bool new_user_set_display_name(struct new_users *users, struct new_user *u, struct bytes text, struct fault *why)
{
	if (!display_name_check(text, why))
		return false;
	u->display_name = arena_str(&users->arena, text);
	return true;
}

bool new_user_set_quota(struct new_user *u, struct bytes text, struct fault *why)
{
	char *size = bytes_to_str(text);
	const bool ok = text.n == 0 || (quota_parse_kb(size, &u->quota_kb) && u->quota_kb != QUOTA_NONE);

	free(size);
	return ok || fault_set(why, FAULT_CLIENT, "a quota is a size with a unit, such as 500M or 1.5G");
}

/* Updates. */

struct group {
	struct new_users *users;
	struct new_user *at;
	size_t count;
};

static void refuse_user(struct new_users *users, struct new_user *u, const char *problem)
{
	u->outcome = NEW_USER_FAILED;
	u->problem = arena_str(&users->arena, bytes_of(problem));
}

static void order_mailboxes(struct new_users *users, struct new_user *u, struct registry_txn *t, struct account *a)
{
	const struct location where = location_of(bytes_of(u->where));

	registry_set_text(account_edit(t, a), "problem", BYTES_NONE);
	if (where.server.n > 0 && cluster_server_kind(users->cluster, where.server) != SERVER_ROOST) {
		u->outcome = NEW_USER_NEEDS_CREATE;
		return;
	}
	registry_set_number(account_edit(t, a), "quota_kb", u->quota_kb);
	account_set_home(t, a, where.server, where.partition);
	account_set_state(t, a, ACCOUNT_NEW);
}

static bool check_server(const struct cluster *c, struct bytes server, struct fault *why)
{
	if (!cluster_check_not_pending(c, server, why))
		return false;
	return server.n == 0 || cluster_server_kind(c, server) != SERVER_UNKNOWN ||
	       fault_set(why, FAULT_CLIENT, "the cluster has no server %.*s; see `roost status`",
	                 BYTES_FMT(utf8_is_printable(server) ? server : BYTES_LIT("of that name")));
}

/* A is the user's account, or NULL. */
static bool check_user(const struct new_users *users, const struct new_user *u, struct registry_txn *t,
                       const struct account *a, struct fault *why)
{
	const struct bytes name = bytes_of(u->name), server = location_of(bytes_of(u->where)).server;

	if (a == NULL && (!user_check_address(name, why) || !strict_check_name(t, users->config, name, why) ||
	                  !account_check_new(t, users->config, name, why)))
		return false;
	if (u->is_room && a != NULL && a->state != ACCOUNT_EMPTY && !account_is_room(a))
		return fault_set(why, FAULT_CLIENT,
		                 "the user %s exists already, and is not a room; `roost user set --room` changes that",
		                 a->name);
	return (a != NULL && a->state == ACCOUNT_ACTIVE) ||
	       (check_server(users->cluster, server, why) && server_check_not_drained(t, server, why));
}

static void write_user(struct new_users *users, struct new_user *u, struct registry_txn *t)
{
	const struct bytes name = bytes_of(u->name);
	struct account a;
	struct fault why;
	const bool exists = account_by_name(t, users->config, name, &a);

	u->got_login = u->added_domain = false;
	u->outcome = exists && a.state == ACCOUNT_ACTIVE ? NEW_USER_EXISTED : NEW_USER_PENDING;
	if (!check_user(users, u, t, exists ? &a : NULL, &why)) {
		refuse_user(users, u, why.what);
		return;
	}
	if (u->outcome == NEW_USER_EXISTED && account_is_missing(t, &a)) {
		refuse_user(users, u, "the user exists, but the INBOX is lost; see `roost user missing`");
		return;
	}
	if (!exists) {
		account_create(t, name, &a);
		u->added_domain = domain_ensure_for_user(t, users->config, name);
	}
	(void)snprintf(u->id, sizeof(u->id), "%s", a.id);
	if (a.state == ACCOUNT_EMPTY) {
		if (u->display_name[0] != '\0')
			registry_set_text(account_edit(t, &a), "display_name", bytes_of(u->display_name));
		if (u->is_room)
			registry_set_flag(account_edit(t, &a), "room", true);
		order_mailboxes(users, u, t, &a);
	}
	/* An existing user may log in through a file or LDAP, which a login in the cluster would override. */
	u->got_login = u->hash[0] != '\0' && (u->outcome != NEW_USER_EXISTED || u->adds_login) &&
	               (!exists || (account_login_hash(t, &a)[0] == '\0' && !source_account_is_bound(&a)));
	if (u->got_login && !exists)
		(void)registry_create(t, LOGIN_RECORDS, bytes_of(a.id));
	if (u->got_login) {
		(void)account_end_hold(t, &a);
		account_set_login(t, &a, bytes_of(u->hash));
	}
	u->server = arena_str(&users->arena, bytes_of(a.server));
}

static bool write_group(void *arg, struct registry_txn *t, struct fault *why)
{
	struct group *g = arg;

	(void)why;
	for (size_t i = 0; i < g->count; i++)
		write_user(g->users, &g->at[i], t);
	return true;
}

static bool check_group(void *arg, struct registry_txn *t, struct fault *why)
{
	struct group *g = arg;

	for (struct new_user *u = g->at; u < g->at + g->count; u++) {
		struct account a;
		struct fault problem;
		bool exists;

		if (u->given != u->name && account_by_exact_name(t, bytes_of(u->given), &a))
			u->name = u->given;
		exists = account_by_name(t, g->users->config, bytes_of(u->name), &a);
		u->outcome = NEW_USER_PENDING;
		if (!check_user(g->users, u, t, exists ? &a : NULL, &problem))
			refuse_user(g->users, u, problem.what);
	}
	return true;
}

/* A rehearsal finds no account, and so decides nothing. */
static bool examine_group(void *arg, struct registry_txn *t, struct fault *why)
{
	struct group *g = arg;

	(void)why;
	for (size_t i = 0; i < g->count; i++) {
		struct new_user *u = &g->at[i];
		struct account a;

		if (u->outcome != NEW_USER_PENDING || !account_by_id(t, bytes_of(u->id), &a))
			continue;
		if (strcmp(u->server, a.server) != 0)
			u->server = arena_str(&g->users->arena, bytes_of(a.server));
		if (a.state == ACCOUNT_ACTIVE)
			u->outcome = NEW_USER_CREATED;
		else if (a.state == ACCOUNT_DELETED)
			refuse_user(g->users, u, "the user was deleted meanwhile");
		else if (a.state == ACCOUNT_EMPTY && json_get_text(a.record, "problem")[0] != '\0')
			refuse_user(g->users, u, json_get_text(a.record, "problem"));
		else if (a.state == ACCOUNT_EMPTY)
			u->outcome = NEW_USER_NEEDS_CREATE;
	}
	return true;
}

static bool has_useless_login(const struct new_user *u)
{
	return u->outcome == NEW_USER_FAILED && u->got_login;
}

/* The home has refused to create the INBOX, so the login that this command has stored would lead nowhere. */
static bool withdraw_logins(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct group *g = arg;
	struct account a;

	(void)why;
	for (const struct new_user *u = g->at; u < g->at + g->count; u++) {
		if (has_useless_login(u) && account_by_id(t, bytes_of(u->id), &a) && a.state == ACCOUNT_EMPTY &&
		    strcmp(account_login_hash(t, &a), u->hash) == 0)
			account_set_login(t, &a, BYTES_NONE);
	}
	return true;
}

/* Run FN on the users from FIRST on, as many as one round trip takes. Sets *COUNT_R. */
static bool run_groups(struct new_users *users, struct registry_remote *r, registry_update_fn *fn, size_t first,
                       size_t *count_r, struct fault *why)
{
	struct group groups[REGISTRY_REMOTE_MAX_UPDATES];
	void *args[REGISTRY_REMOTE_MAX_UPDATES];
	size_t count = 0, at = first;

	for (; count < REGISTRY_REMOTE_MAX_UPDATES && at < users->count; at += groups[count++].count) {
		groups[count] = (struct group){ users, &users->at[at],
			                        users->count - at < GROUP_SIZE ? users->count - at : GROUP_SIZE };
		args[count] = &groups[count];
	}
	*count_r = at - first;
	return registry_remote_run_all(r, fn, args, count, why);
}

static bool run_all_groups(struct new_users *users, struct registry_remote *r, registry_update_fn *fn,
                           struct fault *why)
{
	for (size_t first = 0, count; first < users->count; first += count) {
		if (!run_groups(users, r, fn, first, &count, why))
			return false;
	}
	return true;
}

static bool is_down(const struct cluster *c, const char *server)
{
	return server[0] != '\0' && cluster_connected_member(c, bytes_of(server)) == NULL;
}

/* Without the users whose server was down when the command began. */
static size_t count_pending(const struct new_users *users)
{
	size_t pending = 0;

	for (const struct new_user *u = users->at; u != NULL && u < users->at + users->count; u++)
		pending += u->outcome == NEW_USER_PENDING && !is_down(users->cluster, u->server);
	return pending;
}

/* Servers create the mailboxes in any order, so the patience runs out only if no user at all makes progress. */
static bool wait_for_mailboxes(struct new_users *users, struct registry_remote *r, struct fault *why)
{
	size_t pending = count_pending(users);
	uint64_t progress_ms = clock_mono_ms();
	int pause = SHORT_PAUSE_MS;

	while (pending > 0 && clock_mono_ms() - progress_ms < PATIENCE_MS) {
		const size_t before = pending;

		(void)poll(NULL, 0, pause + (int)(pending / USERS_PER_PAUSE_MS));
		pause = pause < LONG_PAUSE_MS ? 2 * pause : pause;
		if (!run_all_groups(users, r, examine_group, why))
			return false;
		pending = count_pending(users);
		if (pending < before)
			progress_ms = clock_mono_ms();
	}
	return true;
}

bool new_users_check(struct new_users *users, struct registry_remote *r, const struct new_user **refused_r,
                     struct fault *why)
{
	*refused_r = NULL;
	if (r == NULL)
		return check_server(users->cluster, location_of(bytes_of(users->at->where)).server, why);
	for (size_t first = 0, count; first < users->count; first += count) {
		if (!run_groups(users, r, check_group, first, &count, why))
			return false;
		for (const struct new_user *u = users->at + first; u < users->at + first + count; u++) {
			if (u->outcome == NEW_USER_FAILED) {
				*refused_r = u;
				return fault_set(why, FAULT_CLIENT, "%s", u->problem);
			}
		}
	}
	return true;
}

bool new_users_create(struct new_users *users, struct registry_remote *r, struct fault *why)
{
	if (!run_all_groups(users, r, write_group, why) || !wait_for_mailboxes(users, r, why) ||
	    !run_all_groups(users, r, withdraw_logins, why))
		return false;
	for (size_t i = 0; i < users->count; i++)
		users->at[i].got_login = users->at[i].got_login && !has_useless_login(&users->at[i]);
	return true;
}
