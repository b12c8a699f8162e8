/* import_target.c - finding the user's backend, and what plain IMAP does there. The import acts as the user, since
 * \Seen and subscriptions are each reader's own. */
#include <pthread.h>

#include "import_private.h"

#include "clock.h"
#include "cluster.h"
#include "imap_date.h"
#include "imap_response.h"
#include "imap_writer.h"
#include "import_record.h"
#include "mime_line_ends.h"
#include "standby_list.h"
#include "tree_home.h"
#include "words.h"

#define TARGET_WINDOW 1000    /* the lowest MESSAGELIMIT that RFC 9738 advises */
#define RECENT_ARRIVAL_S 3600 /* it allows for clocks that differ */

struct target_listing {
	struct import_pass *pass;
	struct map unseen; /* the ledger's messages, by their UID here */
	uint32_t count;
};

/* Of SERVER; with NULL of the next server in turn that has a master. */
static bool choose_master(struct import_user *u, const struct cluster *c, const char *server)
{
	const size_t first = server == NULL ? u->job->placed++ : 0;
	const struct services *at = server != NULL ? cluster_connected_master(c, bytes_of(server)) : NULL;

	for (size_t i = 0; server == NULL && i < c->server_count; i++) {
		const char *name = c->servers[(first + i) % c->server_count].name;

		if ((at = cluster_connected_master(c, bytes_of(name))) != NULL)
			server = name;
	}
	if (at == NULL)
		return fault_set(&u->why, FAULT_TRANSIENT, "%s has no master", server != NULL ? server : "the cluster");
	u->at = *at;
	u->server = arena_str(&u->arena, bytes_of(server));
	return true;
}

/* Append the internal name of the INBOX, or of the top of a shared tree. The administrator imports that. */
static bool name_root(struct import_user *u, struct buffer *to)
{
	const struct import_job *j = u->job;
	struct buffer name = { 0 };
	bool ok = true;

	if (u->is_shared)
		buffer_add(&name, bytes_of(config_string(j->config, "mupdate_authname")));
	else
		ok = cluster_spell_user(j->config, bytes_of(u->account->new_name), &name, &u->why);
	u->name = arena_adopt_str(&u->arena, &name);
	u->names = names_of(j->config, bytes_of(u->name), u->is_shared);
	if (!ok)
		return false;
	if (u->account->share != NULL) {
		buffer_add_str(to, u->account->new_name);
		return true;
	}
	if (u->is_shared)
		return tree_home_root(j->config, u->account->new_name, true, to, &u->why);
	names_inbox(&u->names, u->names.user, to);
	return true;
}

static bool ask_for_home(struct import_user *u)
{
	const struct config *config = u->job->config;
	struct cluster_record home;
	struct buffer name = { 0 };
	struct cluster c = { 0 };
	struct bytes inbox;
	bool ok;

	ok = name_root(u, &name);
	inbox = buffer_bytes(&name);
	u->inbox = arena_str(&u->arena, inbox);
	ok = ok && cluster_look_up(config, inbox, &home, &u->why) && cluster_read(config, &c, &u->why);
	u->is_in_roost = ok && home.exists;
	/* A new shared folder joins the nearest one above it. */
	for (struct bytes above = names_above(inbox); ok && !home.exists && above.n > 0; above = names_above(above))
		ok = cluster_look_up(config, above, &home, &u->why);
	ok = ok && choose_master(u, &c, home.exists ? home.server : u->job->server);
	cluster_fini(&c);
	buffer_fini(&name);
	return ok;
}

/* Guards the job's count of placed users. */
static pthread_mutex_t placement_lock = PTHREAD_MUTEX_INITIALIZER;

bool import_target_find(struct import_user *u)
{
	bool ok;

	(void)pthread_mutex_lock(&placement_lock);
	ok = ask_for_home(u);
	(void)pthread_mutex_unlock(&placement_lock);
	ok = ok && (u->admin.asker = imap_admin_open(u->job->config, &u->at, &u->names, &u->why)) != NULL;
	if (!ok)
		import_link_close(&u->admin);
	return ok;
}

static void take_target_facts(void *arg, uint64_t number, const struct imap_value *word)
{
	const struct bytes limit = BYTES_LIT("APPENDLIMIT=");
	struct import_user *u = arg;

	(void)number;
	if (imap_value_is(word, "NAMESPACE"))
		u->names.alt = imap_value_text(imap_value_first(imap_value_first(word->next))).n == 0;
	for (const struct imap_value *v = word->next; v != NULL; v = v->next) {
		if (bytes_starts(v->text, limit))
			(void)bytes_to_u64(bytes_from(v->text, limit.n), UINT32_MAX, &u->source.literal_max);
	}
}

bool import_target_login(struct import_user *u)
{
	/* With `autocreate`, a login as a new user would create their INBOX. The server's own name never gets one. */
	const char *user = u->is_checking && !u->is_in_roost ? u->server : u->name;

	if (!import_link_to_cluster(&u->own, u->job->config, &u->at, u->is_shared ? NULL : user, &u->why))
		return false;
	import_link_begin(&u->own, "NAMESPACE");
	if (!import_link_run(&u->own, take_target_facts, u, &u->why))
		return false;
	import_link_begin(&u->own, "CAPABILITY");
	return import_link_run(&u->own, take_target_facts, u, &u->why);
}

bool import_target_examine(struct import_pass *p)
{
	struct import_user *u = p->user;

	p->is_writable = false;
	p->folder->is_here = import_examine(&u->own, p->folder->target, &p->target, &u->why);
	return p->folder->is_here || import_link_said(&u->own, "NONEXISTENT");
}

static bool create_if_missing(struct import_pass *p)
{
	struct import_user *u = p->user;
	/* No push resets the rights of a folder that was deleted here, so it must not inherit those of its parent. */
	const bool is_private = u->is_shared || p->old_target_validity != 0;
	const bool is_by_admin = is_private || p->folder->kind == IMPORT_INBOX;
	struct import_link *l = is_by_admin ? &u->admin : &u->own;

	if (p->folder->is_here)
		return true;
	import_link_begin(l, "CREATE");
	import_link_add(l, bytes_of(import_names_external(u, p->folder->internal, is_by_admin)));
	buffer_add_str(&l->command, is_private ? " (XPRIVATE)" : "");
	return import_link_run(l, NULL, NULL, &u->why) && import_target_examine(p) && p->folder->is_here;
}

/* Pushing an INBOX makes the standby copies below it visible, and they may be from an earlier owner of the name. Empty
 * folders are dropped: earlier versions of the import left them behind, and Cyrus would send them again. */
static bool clear_standby_copies(struct import_user *u)
{
	char server[] = "the backend";
	const struct cluster_node master = { .server = server, .at = u->at };
	struct standby_list l = { 0 };
	bool ok = standby_list_read(&l, u->job->config, &master, bytes_of(u->inbox), &u->why);

	if (!ok)
		import_link_close(&u->admin);
	for (size_t i = 0; ok && i < l.count; i++) {
		if (l.at[i].messages > 0 || bytes_equal_str(l.at[i].name, u->inbox))
			ok = fault_set(&u->why, FAULT_CLIENT,
			               "%s has a standby copy: use `roost standby adopt` or `roost standby drop` first",
			               u->inbox);
	}
	if (ok && l.count > 0) {
		import_link_begin(&u->admin, "SYNCAPPLY XDROP");
		import_link_add(&u->admin, bytes_of(u->inbox));
		ok = import_link_run(&u->admin, NULL, NULL, &u->why);
	}
	arena_fini(&l.arena);
	return ok;
}

bool import_target_create(struct import_pass *p)
{
	struct import_user *u = p->user;
	const bool is_top_or_shared = p->folder->kind == IMPORT_INBOX || u->is_shared;
	const bool keeps_rights = is_top_or_shared || p->folder->is_here;
	bool can_push_new = true;

	p->folder->is_new = !p->folder->is_here;
	if (p->folder->kind == IMPORT_INBOX && !u->is_shared && p->target.next_uid <= 1 && !clear_standby_copies(u))
		return false;
	/* Below an INBOX that was made here, a folder that a push creates would remain a standby copy. */
	if (!keeps_rights && !import_push_knows_inbox(u, &can_push_new))
		return false;
	/* This settles the user's server in one step. A push that is cut short would leave a copy that no later run
	 * finds. A shared folder is private until it gets the source's rights. */
	if ((is_top_or_shared || !can_push_new) && !create_if_missing(p))
		return false;
	/* A folder that was deleted here must not come back under the same UIDVALIDITY. */
	if (p->old_target_validity == 0 && !(import_push_folder(p, keeps_rights) && import_target_examine(p)))
		return false;
	return create_if_missing(p) && import_ledger_save(p);
}

static void take_selected_validity(void *arg, uint64_t number, const struct imap_value *word)
{
	struct import_pass *p = arg;

	(void)number;
	p->is_writable |= imap_value_number(imap_value_get(word->next, "UIDVALIDITY"), UINT32_MAX) ==
	                  p->target.validity;
}

bool import_target_select(struct import_pass *p)
{
	struct import_user *u = p->user;

	if (p->is_writable)
		return true;
	import_link_begin(&u->own, "SELECT");
	import_link_add(&u->own, bytes_of(p->folder->target));
	return import_link_run(&u->own, take_selected_validity, p, &u->why) &&
	       (p->is_writable || fault_set(&u->why, FAULT_TRANSIENT, "the folder was replaced here meanwhile"));
}

bool import_target_fetch(struct import_pass *p, const char *items, import_answer_fn *answered, void *arg)
{
	struct import_user *u = p->user;
	bool ok = true;

	for (uint32_t done = 0, last; ok && done < p->target.exists; done = last) {
		last = p->target.exists - done > TARGET_WINDOW ? done + TARGET_WINDOW : p->target.exists;
		import_link_begin(&u->own, "FETCH %u:%u (UID %s)", done + 1, last, items);
		ok = import_link_run(&u->own, answered, arg, &u->why);
	}
	return ok;
}

void import_target_add_spare(struct import_pass *p, uint32_t uid, struct bytes id)
{
	struct import_spare *spare = arena_alloc(&p->arena, sizeof(*spare));

	spare->uid = uid;
	spare->next = map_put(&p->spares, id, spare);
	p->spare_count++;
}

static void take_target_message(void *arg, uint64_t number, const struct imap_value *word)
{
	struct target_listing *l = arg;
	struct import_pass *p = l->pass;
	uint32_t uid = (uint32_t)imap_value_number(imap_value_get(word->next, "UID"), UINT32_MAX);
	struct bytes id = imap_value_text(imap_value_first(imap_value_get(word->next, "EMAILID")));
	struct source_message *m = id.n > 0 ? map_take_u64(&l->unseen, uid) : NULL;

	(void)number;
	l->count += id.n > 0;
	if (m != NULL && m->key != NULL)
		m->id = arena_str(&p->arena, id);
	if (m != NULL && import_mirrors(p->user))
		m->flags_here = import_flags_of(p, imap_value_get(word->next, "FLAGS"));
	if (id.n > 0 && m == NULL)
		import_target_add_spare(p, uid, id);
}

bool import_target_list(struct import_pass *p)
{
	struct target_listing l = { .pass = p };
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;
	bool ok;

	while (map_next(&p->messages, &it, &key, &value)) {
		struct source_message *m = value;

		if (p->target.validity != p->old_target_validity)
			m->here = 0;
		if (m->here != 0)
			(void)map_put_u64(&l.unseen, m->here, m);
	}
	ok = import_target_fetch(p, import_mirrors(p->user) ? "EMAILID FLAGS" : "EMAILID", take_target_message, &l);
	if (ok && l.count < p->target.exists)
		ok = fault_set(&p->user->why, FAULT_TRANSIENT, "the backend lists only %u of %u messages", l.count,
		               p->target.exists);
	for (it = (struct map_iter){ 0 }; ok && map_next(&l.unseen, &it, &key, &value);)
		((struct source_message *)value)->here = 0;
	map_fini(&l.unseen);
	return ok;
}

/* Add (+) or remove (-) those of FLAGS that are not among BUT. */
static bool store_difference(struct import_pass *p, struct bytes uids, char sign, const char *flags, const char *but)
{
	struct import_link *l = &p->user->own;
	struct bytes rest = bytes_of(flags), flag;
	size_t count = 0;

	import_link_begin(l, "UID STORE %.*s %cFLAGS.SILENT ", BYTES_FMT(uids), sign);
	while (words_next(&rest, &flag)) {
		if (!words_have(bytes_of(but), flag) && (sign == '-' || import_flag_fits(p, flag)))
			buffer_addf(&l->command, "%c%.*s", count++ == 0 ? '(' : ' ', BYTES_FMT(flag));
	}
	buffer_add_u8(&l->command, ')');
	return count == 0 || import_link_run(l, NULL, NULL, &p->user->why);
}

bool import_target_change_flags(struct import_pass *p, struct bytes uids, const char *from, const char *to)
{
	return import_target_select(p) && store_difference(p, uids, '-', from, to) &&
	       (store_difference(p, uids, '+', to, from) ||
	        (import_note_keyword_limit(p) && store_difference(p, uids, '+', to, from)));
}

static bool append_with_flags(struct import_pass *p, const struct import_body *b, bool has_keywords)
{
	struct import_link *l = &p->user->own;
	struct bytes flags = bytes_of(b->message->flags), flag;

	import_link_begin(l, "APPEND");
	import_link_add(l, bytes_of(p->folder->target));
	buffer_add_str(&l->command, " (");
	while (words_next(&flags, &flag)) {
		if (flag.p[0] == '\\' || (has_keywords && import_flag_fits(p, flag)))
			buffer_addf(&l->command, "%.*s ", BYTES_FMT(flag));
	}
	l->command.n -= l->command.p[l->command.n - 1] == ' ';
	buffer_add_str(&l->command, ") ");
	imap_datetime_write(&l->command, b->date);
	buffer_add_u8(&l->command, ' ');
	if (mime_count_bare_lf(b->text) > 0 || mime_without_bom(b->text).n < b->text.n) /* a literal8 keeps both */
		buffer_add_u8(&l->command, '~');
	imap_write_literal_head(&l->command, b->text.n, true);
	buffer_add(&l->command, b->text);
	return import_link_run(l, NULL, NULL, &p->user->why);
}

/* Keywords beyond the target's limit are left out. All are, if the folder has others that use it up. */
static bool append_within_limit(struct import_pass *p, const struct import_body *b)
{
	const bool knew_limit = p->keyword_limit != 0;

	if (append_with_flags(p, b, true))
		return true;
	if (!knew_limit && import_note_keyword_limit(p) && append_with_flags(p, b, true))
		return true;
	return import_note_keyword_limit(p) && append_with_flags(p, b, false);
}

/* Without the mark, the status would take the message for hidden mail. That is no reason to fail. */
static void mark_recent_message(struct import_pass *p, const struct import_body *b)
{
	struct import_user *u = p->user;

	if (u->is_switched || u->is_shared || u->job->source->has_keys || b->date < clock_wall_s() - RECENT_ARRIVAL_S)
		return;
	if (!import_target_select(p))
		return;
	import_link_begin(&u->own, "UID STORE %u ANNOTATION (" IMPORT_RECENT_ENTRY " (value.shared \"yes\"))",
	                  b->message->here);
	(void)import_link_run(&u->own, NULL, NULL, &u->why);
}

bool import_target_append(struct import_pass *p, const struct import_body *b)
{
	struct import_user *u = p->user;
	struct imap_response r;
	uint64_t uid;

	if (!append_within_limit(p, b))
		return false;
	if (!imap_response_parse(import_link_response(&u->own), &r) ||
	    !bytes_to_u64(bytes_from(r.code, bytes_rfind(r.code, ' ') + 1), UINT32_MAX, &uid))
		return fault_set(&u->why, FAULT_CLIENT, "the backend did not return APPENDUID");
	b->message->here = (uint32_t)uid;
	mark_recent_message(p, b);
	return true;
}
