/* import_readers.c - what a user has in shared and other users' folders: their own \Seen flags, their subscriptions,
 * and the rights that result from the imported ACLs.
 *
 * Messages are matched by UID, or by date and size, so the owner's state is not needed. The table "foreign" has the
 * folders of earlier runs, to find access that has ended at the source. */
#include <inttypes.h>
#include <string.h>

#include "import_closing.h"
#include "import_wishes.h"

#define FOREIGN_TABLE "foreign"
#define EXPOSURE_ADVICE "unless that is intended, correct the members of its groups, or use `roost acl set --deny`"
#define COMPARED_RIGHTS (ACL_ALL & ~(ACL_POST | ACL_ANNOTATE))

struct reader_walk {
	struct import_user *user;
	struct cluster cluster;
	const struct services *at; /* to which the user's link leads; NULL: still to their home */
};

/* ---- \Seen ---- */

static const char *date_and_size(struct arena *a, int64_t date, uint64_t size)
{
	return arena_printf(a, "%" PRId64 " %" PRIu64, date, size);
}

/* Set HERE of the COUNT MESSAGES. */
static void match_messages(struct import_pass *p, struct source_message **messages, size_t count,
                           const struct map *here)
{
	struct map others = { 0 };

	for (size_t i = 0; i < count; i++) {
		struct source_message *m = messages[i];
		struct here_message *h = map_get_u64(here, m->here != 0                               ? m->here
		                                           : p->source.validity == p->target.validity ? m->uid
		                                                                                      : 0);

		m->here = h != NULL && (h->date == m->date || h->size == m->size) ? h->uid : 0;
		if (m->here != 0)
			h->is_matched = true;
	}
	MAP_EACH (entry, here) {
		const struct here_message *h = entry.value;
		struct import_spare *s;

		if (h->is_matched)
			continue;
		s = arena_alloc(&p->arena, sizeof(*s));
		s->uid = h->uid;
		s->next = map_put(&others, bytes_of(date_and_size(&p->arena, h->date, h->size)), s);
	}
	for (size_t i = 0; others.n > 0 && i < count; i++) {
		const struct bytes key = bytes_of(
			messages[i]->here == 0 ? date_and_size(&p->arena, messages[i]->date, messages[i]->size) : "");
		const struct import_spare *s = map_take(&others, key);

		if (s != NULL)
			messages[i]->here = s->uid;
		if (s != NULL && s->next != NULL)
			(void)map_put(&others, key, s->next);
	}
	map_fini(&others);
}

static bool is_read(const char *flags)
{
	return flags[0] != '\0';
}

static bool follows_source(const struct import_user *u, const struct source_message *m)
{
	if (u->is_switched)
		return m->old_flags == NULL && is_read(m->flags);
	return m->old_flags == NULL || import_mirrors(u) || is_read(m->old_flags) != is_read(m->flags);
}

/* Mark those of MESSAGES that need it as read, or as unread. */
static bool apply_seen(struct import_pass *p, struct source_message **messages, size_t count, const struct map *here,
                       bool as_read)
{
	struct buffer uids = { 0 };
	size_t changed = 0;
	bool ok = true;

	for (size_t i = 0; ok && i < count; i++) {
		const struct source_message *m = messages[i];
		const struct here_message *h = map_get_u64(here, m->here);

		if (h != NULL && is_read(m->flags) == as_read && is_read(h->flags) != as_read &&
		    follows_source(p->user, m))
			buffer_addf(&uids, "%s%u", changed++ == 0 ? "" : ",", h->uid);
		if (changed == IMPORT_AT_A_TIME || (changed > 0 && i == count - 1)) {
			ok = import_target_change_flags(p, buffer_bytes(&uids), as_read ? "" : "\\Seen",
			                                as_read ? "\\Seen" : "");
			import_count(p->user, IMPORT_REFLAGGED, ok ? changed : 0);
			buffer_clear(&uids);
			changed = 0;
		}
	}
	buffer_fini(&uids);
	return ok;
}

static void compare_seen(struct import_pass *p, struct source_message **messages, size_t count, const struct map *here)
{
	size_t differing = 0;
	uint32_t first = 0;

	for (size_t i = 0; i < count; i++) {
		const struct here_message *h = map_get_u64(here, messages[i]->here);

		if (h != NULL && is_read(h->flags) != is_read(messages[i]->flags) && differing++ == 0)
			first = messages[i]->uid;
	}
	if (differing > 0)
		import_difference(p->user, p->folder,
		                  "messages that are marked as read on one side only: %zu, such as UID %u", differing,
		                  first);
}

static bool carry_seen(struct import_user *u, struct import_folder *f)
{
	struct import_pass p = { .user = u, .folder = f, .lists_details = true };
	struct source_message **messages = NULL;
	struct map here = { 0 };
	size_t count = 0;
	bool ok = import_ledger_load(&p) && u->job->source->examine(&p) && import_target_examine(&p);

	if (p.old_validity != p.source.validity || p.old_target_validity != p.target.validity)
		map_fini(&p.messages);
	ok = ok && u->job->source->scan(&p) && import_check_list_here(&p, &here);
	if (ok) {
		count = import_pass_pick(&p, import_pass_is_at_source, &messages);
		match_messages(&p, messages, count, &here);
	}
	if (ok && u->is_checking) {
		compare_seen(&p, messages, count, &here);
	} else if (ok && (ok = apply_seen(&p, messages, count, &here, true) &&
	                       apply_seen(&p, messages, count, &here, false))) {
		MAP_EACH (entry, &p.messages) {
			struct source_message *m = entry.value;

			m->old_flags = m->here != 0 ? m->flags : NULL;
		}
		ok = import_ledger_save(&p);
	}
	map_fini(&here);
	import_pass_end(&p);
	return ok;
}

/* ---- rights ---- */

/* Sets F's IS_HERE. If it is, the user's link leads to its server afterwards. */
static bool visit_folder(struct reader_walk *w, struct import_folder *f)
{
	struct import_user *u = w->user;
	const struct services *at;
	struct cluster_record home;

	if (!cluster_look_up(u->job->config, bytes_of(f->internal), &home, &u->why))
		return false;
	f->is_here = home.exists;
	if (!home.exists || !u->is_in_roost)
		return true;
	at = cluster_connected_master(&w->cluster, bytes_of(home.server));
	if (at != NULL && at == w->at)
		return true;
	import_link_close(&u->own);
	w->at = at;
	return at != NULL ? import_link_to_cluster(&u->own, u->job->config, at, u->name, &u->why)
	                  : fault_set(&u->why, FAULT_TRANSIENT, "%s has no master", home.server);
}

static void take_rights_here(void *arg, uint64_t number, const struct imap_value *word)
{
	(void)number;
	if (imap_value_is(word, "MYRIGHTS"))
		*(acl_rights_t *)arg = acl_rights_foreign(NULL, imap_value_text(imap_value_after(word, 2)), false);
}

/* A refusal means that the user has none. */
static bool read_rights_here(struct import_user *u, const struct import_folder *f, acl_rights_t *rights_r)
{
	*rights_r = 0;
	import_link_begin(&u->own, "MYRIGHTS");
	import_link_add(&u->own, bytes_of(f->target));
	return import_link_run(&u->own, take_rights_here, rights_r, &u->why) || !import_has_lost_backend(u);
}

/* The administrator's link then leads to the server of the folder that was visited last. */
static bool connect_as_admin(struct reader_walk *w)
{
	struct import_user *u = w->user;

	import_link_close(&u->admin);
	u->admin.asker = imap_admin_open(u->job->config, w->at, &u->names, &u->why);
	return u->admin.asker != NULL;
}

/* The source does not list F for the user, who has RIGHTS in Roost. */
static bool may_close(const struct import_user *u, acl_rights_t rights)
{
	return !u->is_checking && !u->is_switched && (rights & LISTED_RIGHTS) == LISTED_RIGHTS;
}

static bool close_to_reader(struct reader_walk *w, const struct import_folder *f)
{
	if (!connect_as_admin(w) || !import_closing_set(w->user, f, true))
		return fault_context(&w->user->why, "%s", f->shown);
	import_decision(
		w->user, f,
		"is closed to the user in Roost, because the source does not show it to them; check its rights and groups");
	return true;
}

/* The source shows F to the user, so an earlier closing ends. */
static bool read_rights_when_open(struct reader_walk *w, const struct import_folder *f, acl_rights_t *rights_r)
{
	struct import_user *u = w->user;

	if (!read_rights_here(u, f, rights_r))
		return false;
	if (u->is_checking || (*rights_r & ACL_READ) != 0)
		return true;
	return connect_as_admin(w) && import_closing_set(u, f, false) && read_rights_here(u, f, rights_r);
}

static bool report_absent(struct import_user *u, const struct import_folder *f)
{
	if (u->is_checking && f->kind == IMPORT_SHARED)
		return true; /* it has been reported as a share */
	if (f->kind == IMPORT_SHARED) {
		import_note(u, f, "has been renamed or deleted in Roost since the switch, and is not copied again");
		return true;
	}
	if (!u->is_checking)
		return fault_set(&u->why, FAULT_CLIENT,
		                 "it is not in Roost: import its owner too, or leave it out with --skip");
	import_difference(u, f, "is not in Roost yet; the user should be switched together with its owner");
	return true;
}

static bool carry_folder(struct reader_walk *w, struct import_folder *f)
{
	struct import_user *u = w->user;
	acl_rights_t rights;

	f->is_here = false;
	if (f->kind == IMPORT_SHARED && !import_shared_check_complete(u, f))
		return false;
	if (!names_is_visible(&u->names, bytes_of(f->internal)))
		return fault_set(
			&u->why, FAULT_CLIENT,
			"it belongs to another domain: set `crossdomains: yes`, also for this command, or leave it out with --skip");
	if (!visit_folder(w, f))
		return false;
	if (!f->is_here)
		return report_absent(u, f);
	if (!u->is_in_roost)
		return true;
	if (!read_rights_when_open(w, f, &rights))
		return false;
	if (u->is_checking && f->rights != 0 && ((rights ^ f->rights) & COMPARED_RIGHTS) != 0)
		import_difference(u, f, "the user's rights: %s at the source, %s in Roost",
		                  import_rights_letters(&u->arena, f->rights),
		                  rights != 0 ? import_rights_letters(&u->arena, rights) : "none");
	else if ((rights & ACL_READ) == 0 && !u->is_switched)
		return fault_set(
			&u->why, FAULT_CLIENT,
			"the user cannot read it in Roost: check the report's other lines about this folder, the members of its groups, and `roost acl list`");
	return (rights & (ACL_READ | ACL_SEEN)) != (ACL_READ | ACL_SEEN) || carry_seen(u, f);
}

/* F is a folder of an earlier run that the source does not list for the user. *IS_ENDED_R: they cannot read it here. */
static bool check_ended_access(struct reader_walk *w, struct import_folder *f, bool *is_ended_r)
{
	struct import_user *u = w->user;
	acl_rights_t rights = 0;

	if (!visit_folder(w, f) || (f->is_here && u->is_in_roost && !read_rights_here(u, f, &rights)))
		return false;
	*is_ended_r = (rights & ACL_READ) == 0;
	if (*is_ended_r || (u->is_switched && !u->is_checking))
		return true;
	if (may_close(u, rights))
		return close_to_reader(w, f);
	if (u->is_checking)
		import_exposure(u, f,
		                "the user cannot read it at the source any more, but can in Roost: " EXPOSURE_ADVICE);
	else
		import_note(u, f, "the user cannot read it at the source any more, but can in Roost");
	return true;
}

static bool check_earlier_folders(struct reader_walk *w, struct map *table)
{
	struct import_user *u = w->user;
	struct map earlier = *table;
	bool ok = true;

	*table = (struct map){ 0 };
	for (const struct import_folder *f = u->foreign; f < u->foreign + u->foreign_count; f++) {
		if (map_take(&earlier, bytes_of(f->source)) != NULL || f->is_here)
			(void)map_put(table, bytes_of(f->source), arena_str(&u->arena, bytes_of(f->internal)));
	}
	MAP_EACH (entry, &earlier) {
		struct import_folder f = { .internal = entry.value, .separator = u->separator };
		bool is_ended = false;

		f.shown = import_names_in_utf8(u, arena_str(&u->arena, entry.key));
		f.target = import_names_external(u, f.internal, false);
		ok = ok && (import_folders_skip_tree(u, &f) || check_ended_access(w, &f, &is_ended));
		if (!is_ended)
			(void)map_put(table, entry.key, entry.value);
	}
	map_fini(&earlier);
	return ok;
}

static bool check_group_folder(struct reader_walk *w, struct import_folder *f)
{
	struct import_user *u = w->user;
	acl_rights_t rights = 0;
	bool is_compared, is_imported;

	if (!visit_folder(w, f) || (f->is_here && !read_rights_here(u, f, &rights)))
		return false;
	if ((rights & ACL_READ) == 0)
		return true;
	if (!u->is_checking)
		return !may_close(u, rights) || close_to_reader(w, f);
	if (!import_groups_follows_source(u, f, &is_compared))
		return false;
	if (!is_compared)
		return true;
	if (!connect_as_admin(w) || !import_push_has_made(u, f, &is_imported))
		return false;
	if (is_imported)
		import_exposure(u, f, "the user can read it in Roost, but not at the source: " EXPOSURE_ADVICE);
	return true;
}

/* TABLE has the folders that check_earlier_folders() has dealt with. */
static bool check_group_folders(struct reader_walk *w, const struct map *table)
{
	struct import_user *u = w->user;

	MAP_EACH (entry, table)
		(void)map_put(&u->listed_foreign, bytes_of(entry.value), u);
	MAP_EACH (entry, &u->job->group_folders) {
		struct import_folder f = { .kind = IMPORT_SHARED };

		if (!u->is_in_roost || !import_groups_is_doubtful(u, entry.key))
			continue;
		/* Any other folder may have come from another server. */
		if (!u->is_checking && !import_groups_is_imported(u->job, entry.key))
			continue;
		f.internal = arena_str(&u->arena, entry.key);
		f.target = import_names_external(u, f.internal, false);
		f.shown = import_names_in_utf8(u, f.target);
		if (!check_group_folder(w, &f))
			return false;
	}
	return true;
}

/* Roost would subscribe the user to each folder that is shared with them, so their choice has to be stated. */
static bool hide_unsubscribed_folders(struct import_user *u)
{
	if (u->is_checking || u->is_switched || !u->has_subscriptions)
		return true;
	for (const struct import_folder *f = u->foreign; f < u->foreign + u->foreign_count; f++) {
		if (!f->is_here || f->is_subscribed)
			continue;
		import_link_begin(&u->own, "UNSUBSCRIBE");
		import_link_add(&u->own, bytes_of(f->target));
		if (!import_link_run(&u->own, NULL, NULL, &u->why))
			return false;
	}
	return true;
}

/* The user's home stores them. */
static bool carry_subscriptions(struct import_user *u)
{
	struct import_wishes w;
	bool ok = import_wishes_begin(&w, u, "foreign-settings");

	for (const struct import_folder *f = u->foreign; f < u->foreign + u->foreign_count; f++) {
		if (!f->is_here)
			import_wishes_keep(&w, NULL, f->target);
	}
	import_link_close(&u->own);
	ok = ok && import_target_login(u) && import_wishes_subscribe(&w, u->foreign, u->foreign_count) &&
	     import_wishes_fulfil(&w);
	import_wishes_end(&w);
	return ok && hide_unsubscribed_folders(u);
}

bool import_readers(struct import_user *u)
{
	struct reader_walk w = { .user = u };
	struct map table = { 0 };
	bool ok = cluster_read(u->job->config, &w.cluster, &u->why) && import_table_load(u, FOREIGN_TABLE, &table);

	for (struct import_folder *f = u->foreign; ok && f < u->foreign + u->foreign_count; f++) {
		if (!(ok = u->job->source->open(u)) || carry_folder(&w, f))
			continue;
		if (import_has_lost_backend(u) || u->has_given_up)
			ok = fault_context(&u->why, "%s", f->shown);
		else
			import_problem(u, f);
	}
	ok = ok && check_earlier_folders(&w, &table) && check_group_folders(&w, &table) &&
	     import_table_save(u, FOREIGN_TABLE, &table) && carry_subscriptions(u);
	map_fini(&table);
	cluster_fini(&w.cluster);
	return ok;
}

bool import_readers_have_work(struct import_user *u)
{
	struct map table = { 0 };
	const bool may_be_in_group = u->is_in_roost || !u->is_checking;
	const bool has_work = u->foreign_count > 0 || (may_be_in_group && u->job->has_group_folders) ||
	                      !import_table_load(u, FOREIGN_TABLE, &table) || table.n > 0;

	map_fini(&table);
	return has_work;
}
