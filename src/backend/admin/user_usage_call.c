/* user_usage_call.c - reads each user's figures from the records of mailboxes and quotas, and never from messages. */
#include "user_usage_call.h"

#include <inttypes.h>

#include "hidden_mail.h"
#include "hidden_names.h"
#include "mail_metadata.h"
#include "mailbox_walk.h"
#include "move_gate.h"
#include "user_usage_wire.h"
#include "view_quotas.h"

/* Sets *BYTES_R to the size of the mailboxes below INBOX. */
static bool measure_folders(struct store_view *v, struct bytes inbox, uint64_t *bytes_r)
{
	struct buffer prefix = { 0 };
	struct view_names it;
	struct bytes name;
	struct mailbox m;
	mailbox_id_t id;
	bool ok = true;

	*bytes_r = 0;
	buffer_add(&prefix, inbox);
	buffer_add_u8(&prefix, '.');
	for (store_view_names(v, buffer_bytes(&prefix), &it); ok && view_names_next(&it, &name, &id);) {
		ok = store_view_mailbox_by_id(v, id, &m, NULL) == STORE_OK;
		if (ok && !hidden_is_mailbox(m.name, m.acl))
			*bytes_r += m.bytes;
	}
	view_names_end(&it);
	buffer_fini(&prefix);
	return ok && it.result == STORE_OK;
}

/* Adds nothing if INBOX is not here. False: the store cannot be read. */
static bool add_usage_line(struct call *c, struct store_view *v, struct bytes inbox, struct bytes user)
{
	const struct attribute login = { .user = user, .name = BYTES_LIT(LAST_LOGIN_ATTRIBUTE) };
	struct quota quota = { 0 };
	struct bytes last_login;
	struct fault why;
	struct mailbox m;
	uint64_t used;
	const enum store_result found = store_view_mailbox(v, inbox, &m, &why);

	if (found != STORE_OK || move_gate_has_moved(c->backend, inbox))
		return found == STORE_OK || found == STORE_NO_MAILBOX;
	if (!measure_folders(v, inbox, &used))
		return false;
	buffer_addf(&c->data_out, "%" PRIu64 "\t", m.bytes + used);
	if (store_view_quota(v, inbox, &quota, &why) == STORE_OK && quota.limits.is_limited[QUOTA_STORAGE])
		buffer_addf(&c->data_out, "%" PRIu64, quota.limits.limit[QUOTA_STORAGE]);
	if (store_view_attribute(v, 0, &login, &last_login, &why) != STORE_OK)
		last_login = BYTES_NONE;
	buffer_addf(&c->data_out, "\t%.*s\t%.*s\n", BYTES_FMT(last_login), BYTES_FMT(user));
	return true;
}

static bool add_usage_of_named(struct call *c, struct store_view *v, const json_t *users)
{
	const struct names names = mail_names(&c->backend->mail, BYTES_NONE, false);
	struct buffer inbox = { 0 };
	bool ok = true;

	for (size_t i = 0; ok && i < json_array_size(users); i++) {
		const struct bytes user = jmap_bytes(json_array_get(users, i));

		buffer_clear(&inbox);
		names_inbox(&names, user, &inbox);
		ok = inbox.n > NAMES_MAX || add_usage_line(c, v, buffer_bytes(&inbox), user);
	}
	buffer_fini(&inbox);
	return ok;
}

static bool add_usage_of_all(struct call *c)
{
	const struct names names = { .virt = true };
	struct name_walk w = { .stores = c->backend->stores };
	struct buffer user = { 0 };
	bool ok = true;

	while (ok && name_walk_next(&w)) {
		buffer_clear(&user);
		if (names_is_user_root(w.name) && names_owner(&names, w.name, &user))
			ok = !atomic_load(&c->task.is_abandoned) &&
			     add_usage_line(c, w.view, w.name, buffer_bytes(&user));
	}
	buffer_fini(&user);
	return name_walk_end(&w) && ok;
}

static bool serve_user_usage(struct call *c)
{
	const json_t *users = json_object_get(c->head.arguments, "users");
	struct store_view *v = users != NULL ? backend_view(c->backend, NULL) : NULL;
	const bool ok = users != NULL ? v != NULL && add_usage_of_named(c, v, users) : add_usage_of_all(c);

	store_view_close(&v);
	return ok ? call_respond(c, NULL, json_object())
	          : call_fail(c, "serverUnavailable", "a partition cannot be read");
}

/* Counts the line in *COUNT. False: the store cannot be read. */
static bool add_root_if_limited(struct call *c, struct store_view *v, struct bytes root, uint64_t *count)
{
	struct quota quota;
	const enum store_result found = store_view_quota(v, root, &quota, NULL);

	for (size_t i = 0; found == STORE_OK && i < QUOTA_RESOURCES; i++) {
		if (quota.limits.is_limited[i]) {
			buffer_addf(&c->data_out, "%.*s\n", BYTES_FMT(root));
			++*count;
			break;
		}
	}
	return found == STORE_OK || found == STORE_NO_MAILBOX;
}

/* Deleted users keep their quotas. Those of one domain are passed in one step: the slash follows the dot. */
static void step_past_root(struct bytes root, struct buffer *next)
{
	struct bytes was;
	size_t owner;
	const bool is_of_deleted_user = names_is_deleted(root, &was, NULL) && names_owner_level(was, &owner).n > 0;

	buffer_clear(next);
	buffer_add(next, is_of_deleted_user ? bytes_sub(root, 0, (size_t)(was.p - root.p) + owner - 1) : root);
	buffer_add_u8(next, is_of_deleted_user ? '/' : '\0');
}

static bool serve_quota_roots(struct call *c)
{
	const json_t *arguments = c->head.arguments;
	const struct bytes prefix = json_get_bytes(arguments, "prefix"), from = json_get_bytes(arguments, "from");
	const uint64_t limit = json_get_number(arguments, "limit");
	struct store_view *v = backend_view(c->backend, NULL);
	struct buffer next = { 0 };
	struct bytes root;
	bool ok = v != NULL;

	buffer_add(&next, bytes_compare(from, prefix) > 0 ? from : prefix);
	for (uint64_t count = 0; ok && (limit == 0 || count < limit);) {
		ok = !atomic_load(&c->task.is_abandoned) && store_view_next_quota_root(v, buffer_bytes(&next), &root);
		if (!ok || root.n == 0 || !bytes_starts(root, prefix))
			break;
		ok = names_is_deleted(root, NULL, NULL) || add_root_if_limited(c, v, root, &count);
		step_past_root(root, &next);
	}
	buffer_fini(&next);
	store_view_close(&v);
	return ok ? call_respond(c, NULL, json_object())
	          : call_fail(c, "serverUnavailable", "a partition cannot be read");
}

static bool serve_hidden_mail(struct call *c)
{
	if (!hidden_mail_add_names(&c->data_out))
		return call_fail(c, "serverUnavailable", "the master has not searched yet");
	return call_respond(c, NULL, json_object());
}

const struct call_handler user_usage_calls[] = {
	{ USER_USAGE_CALL, serve_user_usage, NULL, CALL_FOR_ADMINS },
	{ QUOTA_ROOTS_CALL, serve_quota_roots, NULL, CALL_FOR_ADMINS },
	{ HIDDEN_MAIL_CALL, serve_hidden_mail, NULL, CALL_FOR_ADMINS },
	{ 0 },
};
