/* cyrus_copy_user.c - what Cyrus keeps beside the mailboxes: readers' seen state, quotas, subscriptions, scripts. */
#include "cyrus_copy_private.h"

#include "clock.h"
#include "cyrus_fit.h"
#include "imap_flags.h"
#include "quota.h"
#include "view_others.h"
#include "view_quotas.h"
#include "view_scripts.h"

/* ---- readers ---- */

struct reader_walk {
	struct cyrus_copy *copy;
	struct copied_mailbox *copied;
	struct map met;
	bool has_more;
};

static void add_seen_range(struct buffer *to, struct uid_range *r)
{
	if (r->first != 0)
		buffer_addf(to, "%s%u:%u", to->n > 0 ? "," : "", r->first, r->last);
	r->first = 0;
}

static void add_seen_uids(struct cyrus_copy *c, mailbox_id_t id, struct bytes user, struct buffer *to)
{
	const struct names names = names_of(c->backend->cfg, user, false);
	struct store_view *v = backend_view(c->backend, &c->why);
	struct uid_range range = { 0, 0 };
	struct view_messages it;
	struct message msg;

	if (v == NULL)
		return;
	store_view_as(v, &names);
	for (store_view_messages(v, id, 1, &it); view_messages_next(&it, &msg);) {
		if ((msg.flags & IMAP_FLAG_SEEN) == 0)
			add_seen_range(to, &range);
		else
			range = (struct uid_range){ range.first != 0 ? range.first : msg.uid, msg.uid };
	}
	view_messages_end(&it);
	add_seen_range(to, &range);
	if (store_view_has_failed(v))
		(void)fault_set(&c->why, FAULT_OPERATOR, "the index cannot be read");
	store_view_close(&v);
}

static void apply_seen_state(struct cyrus_copy *c, const struct copied_mailbox *k, struct bytes user)
{
	struct buffer uids = { 0 };

	add_seen_uids(c, k->id, user, &uids);
	cyrus_command(c, "SYNCAPPLY SEEN", bytes_of(arena_printf(&c->batch, "what %.*s has seen", BYTES_FMT(user))));
	csync_open_map(&c->w, NULL);
	csync_put_text(&c->w, "USERID", user);
	csync_put_text(&c->w, "UNIQUEID", k->unique_id);
	csync_put_number(&c->w, "LASTREAD", cyrus_time(clock_wall_s()));
	csync_put_number(&c->w, "LASTUID", k->last_uid);
	csync_put_number(&c->w, "LASTCHANGE", cyrus_time(clock_wall_s()));
	csync_put_text(&c->w, "SEENUIDS", buffer_bytes(&uids));
	cyrus_end_command(c);
	buffer_fini(&uids);
}

static void send_reader(void *arg, struct bytes user, modseq_t modseq)
{
	struct reader_walk *r = arg;
	struct copied_mailbox *k = r->copied;
	modseq_t *sent = map_get(&k->readers, user);

	if (record_rules_of(user)->at_cyrus != RECORD_CONVERTED)
		return;
	/* Cyrus makes a path of the name. What is newer than this pass waits for the next. */
	if (bytes_equal(user, r->copy->user) || bytes_find(user, '/') < user.n || map_put(&r->met, user, r) != NULL ||
	    (sent != NULL && (*sent >= modseq || *sent == k->modseq)))
		return;
	r->has_more = r->copy->out.n >= CYRUS_BATCH_BYTES;
	if (r->has_more)
		return;
	if (sent == NULL) {
		sent = arena_alloc(&k->arena, sizeof(*sent));
		(void)map_put(&k->readers, user, sent);
	}
	*sent = k->modseq;
	apply_seen_state(r->copy, k, user);
}

bool cyrus_send_readers(struct cyrus_copy *c, struct copied_mailbox *k, const struct mailbox *m)
{
	struct reader_walk r = { .copy = c, .copied = k };
	struct bytes acl = m->acl, who;
	acl_rights_t rights;

	if (store_view_shares_seen(c->view, k->id))
		return true;
	store_view_each_reader(c->view, k->id, send_reader, &r);
	/* Here a reader who has changed nothing may find messages seen; at Cyrus he would find none. */
	while (acl_next(&acl, &who, &rights)) {
		if ((rights & ACL_READ) != 0 && who.p[0] != '-' && !acl_is_group(who) &&
		    !bytes_equal_str(who, "anyone"))
			send_reader(&r, who, m->highestmodseq);
	}
	map_fini(&r.met);
	return !r.has_more;
}

/* What the user has seen in others' mailboxes at Cyrus is in a file that Cyrus 3.6 no longer looks at once he has an
 * INBOX there. So it is read before, and written again after. */
bool cyrus_ask_seen(struct cyrus_copy *c)
{
	if (c->user.n > 0)
		cyrus_say(c, "SYNCGET META", c->user, false);
	return true;
}

void cyrus_note_seen(struct cyrus_copy *c, const struct csync_value *map)
{
	static const char *const keys[] = { "UNIQUEID", "LASTREAD", "LASTUID", "LASTCHANGE", "SEENUIDS" };
	struct buffer text = { 0 };
	struct csync_writer w = { .out = &text, .needs_blank = true };

	if (c->has_user_changed)
		return; /* this answers cyrus_ask_user() */
	csync_open_map(&w, NULL);
	csync_put_text(&w, "USERID", c->user);
	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
		csync_put_text(&w, keys[i], csync_get_text(map, keys[i]));
	csync_close(&w);
	buffer_add_bytes32(&c->seen_there, buffer_bytes(&text));
	buffer_fini(&text);
}

void cyrus_restore_seen(struct cyrus_copy *c)
{
	struct cursor all = cursor_of(buffer_bytes(&c->seen_there));
	struct bytes map;

	while (cursor_bytes32(&all, UINT32_MAX, &map)) {
		cyrus_command(c, "SYNCAPPLY SEEN", c->user);
		buffer_add(&c->out, map);
		csync_end_line(&c->w);
	}
}

/* ---- quotas ---- */

static void send_quota(struct cyrus_copy *c, struct copied_mailbox *k)
{
	struct buffer limits = { 0 };
	struct csync_writer w = { .out = &limits, .needs_blank = true };
	struct quota q;
	const bool is_root = store_view_complete_quota(c->view, k->name, &q, &c->why) == STORE_OK;
	uint64_t hash;

	/* The protocol has 32 bits for a limit; none is better than a lower one. */
	for (size_t i = 0; is_root && i < QUOTA_ALL_RESOURCES; i++) {
		if (q.limits.is_limited[i] && q.limits.limit[i] <= UINT32_MAX)
			csync_put_number(&w, quota_cyrus_names[i], q.limits.limit[i]);
	}
	hash = is_root ? map_hash(buffer_bytes(&limits)) | 1 : 0;
	if (hash != k->quota_hash && !is_root) {
		cyrus_say(c, "SYNCAPPLY UNQUOTA", k->name, true);
	} else if (hash != k->quota_hash) {
		cyrus_command(c, "SYNCAPPLY QUOTA",
		              bytes_of(arena_printf(&c->batch, "the quota of %.*s", BYTES_FMT(k->name))));
		csync_open_map(&c->w, NULL);
		csync_put_text(&c->w, "ROOT", k->name);
		/* With a modseq Cyrus leaves those of the mailboxes alone. */
		csync_put_number(&c->w, "MODSEQ", 1);
		buffer_add(&c->out, buffer_bytes(&limits));
		cyrus_end_command(c);
	}
	k->quota_hash = hash;
	buffer_fini(&limits);
}

bool cyrus_send_quotas(struct cyrus_copy *c)
{
	for (size_t i = 0; i < c->count; i++)
		send_quota(c, c->order[i]);
	return true;
}

/* ---- subscriptions and scripts ---- */

static uint64_t hash_user(struct cyrus_copy *c)
{
	struct view_subscriptions names;
	struct view_scripts it;
	struct bytes name;
	uint64_t hash = 1;

	for (store_view_subscriptions(c->view, c->user, &names); view_subscriptions_next(&names, &name);)
		hash = hash * 31 + map_hash(name);
	view_subscriptions_end(&names);
	for (store_view_scripts(c->view, c->order[0]->id, &it); view_scripts_next(&it);)
		hash = (hash * 31 + map_hash(it.name)) * 31 + map_hash(it.text) + it.is_active;
	(void)view_scripts_end(&it); /* the view knows of a failure */
	return hash;
}

bool cyrus_ask_user(struct cyrus_copy *c)
{
	c->has_user_changed = c->user.n > 0 && c->count > 0 && c->user_hash != hash_user(c);
	if (c->has_user_changed)
		cyrus_say(c, "SYNCGET META", c->user, true);
	return true;
}

static void begin_for_user(struct cyrus_copy *c, const char *words, const char *key, struct bytes name)
{
	cyrus_command(c, words, name);
	csync_open_map(&c->w, NULL);
	csync_put_text(&c->w, "USERID", c->user);
	csync_put_text(&c->w, key, name);
}

static void apply_for_user(struct cyrus_copy *c, const char *words, const char *key, struct bytes name)
{
	begin_for_user(c, words, key, name);
	cyrus_end_command(c);
}

static void send_subscriptions(struct cyrus_copy *c)
{
	struct cursor old = cursor_of(buffer_bytes(&c->subscribed));
	struct view_subscriptions it;
	struct map there = { 0 };
	struct bytes name;

	while (cursor_bytes32(&old, UINT32_MAX, &name)) {
		(void)map_put(&there, name, c);
		if (!store_view_is_subscribed(c->view, c->user, name))
			apply_for_user(c, "SYNCAPPLY UNSUB", "MBOXNAME", name);
	}
	for (store_view_subscriptions(c->view, c->user, &it); view_subscriptions_next(&it, &name);) {
		if (map_get(&there, name) == NULL)
			apply_for_user(c, "SYNCAPPLY SUB", "MBOXNAME", name);
	}
	view_subscriptions_end(&it);
	map_fini(&there);
}

static void send_script(struct cyrus_copy *c, const struct view_scripts *it)
{
	struct fault why;

	if (!it->is_active && !cyrus_fits_script(it->name, it->text, &why))
		return;
	if (!cyrus_fits_script(it->name, it->text, &c->why)) {
		(void)fault_context(&c->why, "the active script");
		return;
	}
	begin_for_user(c, "SYNCAPPLY SIEVE", "FILENAME",
	               bytes_of(arena_printf(&c->batch, "%.*s.script", BYTES_FMT(it->name))));
	csync_put_number(&c->w, "LAST_UPDATE", cyrus_time(clock_wall_s()));
	csync_put_text(&c->w, "CONTENT", it->text);
	cyrus_end_command(c);
	if (it->is_active)
		apply_for_user(c, "SYNCAPPLY ACTIVATE_SIEVE", "FILENAME",
		               bytes_of(arena_printf(&c->batch, "%.*s.bc", BYTES_FMT(it->name))));
}

bool cyrus_send_user(struct cyrus_copy *c)
{
	struct cursor old = cursor_of(buffer_bytes(&c->scripts));
	struct view_scripts it;
	struct bytes name;

	if (!c->has_user_changed)
		return true;
	c->user_hash = hash_user(c);
	send_subscriptions(c);
	/* Cyrus 3.6 empties a script that is sent over one of the same name. */
	while (cursor_bytes32(&old, UINT32_MAX, &name))
		apply_for_user(c, "SYNCAPPLY UNSIEVE", "FILENAME", name);
	for (store_view_scripts(c->view, c->order[0]->id, &it); view_scripts_next(&it);)
		send_script(c, &it);
	(void)view_scripts_end(&it); /* the view knows of a failure */
	return true;
}
