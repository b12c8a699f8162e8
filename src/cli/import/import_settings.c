/* import_settings.c - subscriptions, special uses, rights and quota. A setting is the command that makes it, filed
 * under the command that undoes it. Only differences from the last run's table are sent, so changes made here stay. */
#include <inttypes.h>
#include <string.h>

#include "import_private.h"

#include "imap_writer.h"
#include "special_use.h"
#include "words.h"

struct import_wishes {
	struct import_user *user;
	struct map wanted, applied;
	const char *folder;         /* the current one's name here, quoted */
	uint64_t storage, messages; /* limits; 0: none */
	bool is_complete;           /* what is not wanted may be undone */
};

static const char *quote_setting(struct arena *a, struct bytes text)
{
	struct buffer b = { 0 };

	imap_write_string(&b, text, true);
	return arena_adopt_str(a, &b);
}

static void wish_for(struct import_wishes *w, char *command, const char *undo)
{
	(void)map_put(&w->wanted, bytes_of(undo), command);
}

/* Dovecot writes $GROUP, Courier user=NAME and group=NAME. NULL: the owner or the administrators, who have all rights.
 */
static const char *map_identifier(struct import_user *u, struct bytes identifier)
{
	struct cursor c = cursor_of(identifier);
	const char *sign = cursor_take(&c, '-') ? "-" : "", *name;

	if (cursor_take(&c, '$') || cursor_take_nocase(&c, BYTES_LIT("!$")) ||
	    cursor_take_nocase(&c, BYTES_LIT("group=")))
		return arena_printf(&u->arena, "%sgroup:%.*s", sign, BYTES_FMT(cursor_rest(&c)));
	if (words_have(BYTES_LIT("owner administrators"), cursor_rest(&c)))
		return NULL;
	if (bytes_equal_str(cursor_rest(&c), "authenticated"))
		return arena_printf(&u->arena, "%sanyone", sign);
	(void)cursor_take_nocase(&c, BYTES_LIT("user="));
	name = map_get(&u->job->new_names, cursor_rest(&c));
	if (name == NULL)
		name = arena_str(&u->arena, cursor_rest(&c));
	if (bytes_equal_nocase_str(cursor_rest(&c), u->account->old_name) ||
	    bytes_equal_nocase_str(bytes_of(name), u->name))
		return NULL;
	return arena_printf(&u->arena, "%s%s", sign, name);
}

static void take_source_rights(void *arg, uint64_t number, const struct imap_value *word)
{
	struct import_wishes *w = arg;
	struct arena *a = &w->user->arena;
	const struct imap_value *v = imap_value_is(word, "ACL") ? imap_value_after(word, 2) : NULL;

	(void)number;
	for (; v != NULL && v->next != NULL; v = v->next->next) {
		const char *who = map_identifier(w->user, v->text);
		const acl_rights_t rights = acl_rights_foreign(NULL, v->next->text,
		                                               bytes_starts(v->text, BYTES_LIT("-")));
		struct buffer letters = { 0 };

		if (who == NULL || rights == 0)
			continue;
		who = quote_setting(a, bytes_of(who));
		acl_rights_write(&letters, rights);
		wish_for(w, arena_printf(a, "SETACL %s %s %.*s", w->folder, who, BYTES_FMT(buffer_bytes(&letters))),
		         arena_printf(a, "DELETEACL %s %s", w->folder, who));
		buffer_fini(&letters);
	}
}

/* Of several roots the lowest limit counts. */
static void take_source_quota(void *arg, uint64_t number, const struct imap_value *word)
{
	struct import_wishes *w = arg;
	const struct imap_value *v = imap_value_is(word, "QUOTA") ? imap_value_first(imap_value_after(word, 2)) : NULL;

	(void)number;
	for (; v != NULL; v = imap_value_after(v, 3)) {
		uint64_t *limit = imap_value_is(v, "STORAGE")   ? &w->storage
		                  : imap_value_is(v, "MESSAGE") ? &w->messages
		                                                : NULL;
		uint64_t n = imap_value_number(imap_value_after(v, 2), INT64_MAX >> 10);

		if (limit != NULL && n > 0 && (*limit == 0 || n < *limit))
			*limit = n;
	}
}

static bool ask_for_setting(struct import_wishes *w, const char *verb, const struct import_folder *f,
                            import_answer_fn *take)
{
	struct import_user *u = w->user;

	import_link_begin(&u->source, "%s", verb);
	import_link_add(&u->source, bytes_of(f->source));
	if (!import_ask(u, take, w, &u->why)) {
		import_note(u, f, "%s: %s", verb, u->why.what);
		w->is_complete = false;
	}
	return u->source.asker != NULL;
}

static bool wish_for_folder(struct import_wishes *w, const struct import_folder *f)
{
	struct arena *a = &w->user->arena;

	w->folder = quote_setting(a, bytes_of(f->target));
	if (f->is_subscribed)
		wish_for(w, arena_printf(a, "SUBSCRIBE %s", w->folder), arena_printf(a, "UNSUBSCRIBE %s", w->folder));
	if (f->uses != 0) {
		const char *head = arena_printf(a, "SETMETADATA %s (/private/specialuse", w->folder);
		struct buffer uses = { 0 };

		special_use_write(&uses, f->uses);
		wish_for(w, arena_printf(a, "%s %s)", head, quote_setting(a, buffer_bytes(&uses))),
		         arena_printf(a, "%s NIL)", head));
		buffer_fini(&uses);
	}
	return !import_offers(w->user, "ACL") || ask_for_setting(w, "GETACL", f, take_source_rights);
}

/* For a folder that was skipped, or could not be opened. */
static void leave_as_applied(struct import_wishes *w, const struct import_folder *f)
{
	struct bytes undo, name = bytes_of(quote_setting(&w->user->arena, bytes_of(f->target)));
	struct map_iter it = { 0 };

	for (void *command; map_next(&w->applied, &it, &undo, &command);) {
		if (bytes_starts(bytes_from(undo, bytes_find(undo, ' ') + 1), name))
			(void)map_put(&w->wanted, undo, command);
	}
}

static const char *quoted_quota_root(struct import_user *u)
{
	return quote_setting(&u->arena, bytes_of(import_names_external(u, u->inbox, true)));
}

/* The quota's commands name the user, who may have been renamed since they were applied. */
static void update_applied_quota(struct import_wishes *w)
{
	struct arena *a = &w->user->arena;
	const char *root = quoted_quota_root(w->user);
	struct map_iter it = { 0 };
	struct bytes undo;

	for (void *command; map_next(&w->applied, &it, &undo, &command);) {
		const char *limits = strrchr(command, '(');

		if (!bytes_starts(undo, BYTES_LIT("SETQUOTA ")) || limits == NULL)
			continue;
		(void)map_take(&w->applied, arena_copy(a, undo));
		(void)map_put(&w->applied, bytes_of(arena_printf(a, "SETQUOTA %s ()", root)),
		              arena_printf(a, "SETQUOTA %s %s", root, limits));
		return;
	}
}

static bool wish_for_quota(struct import_wishes *w)
{
	struct import_user *u = w->user;
	struct arena *a = &u->arena;
	const char *root = quoted_quota_root(u);
	struct buffer limits = { 0 };

	if (!ask_for_setting(w, "GETQUOTAROOT", &u->folders[0], take_source_quota))
		return false;
	if (w->storage > 0)
		buffer_addf(&limits, " STORAGE %" PRIu64, w->storage);
	if (w->messages > 0)
		buffer_addf(&limits, " MESSAGE %" PRIu64, w->messages);
	if (limits.n > 0)
		wish_for(w, arena_printf(a, "SETQUOTA %s (%.*s)", root, BYTES_FMT(bytes_trim(buffer_bytes(&limits)))),
		         arena_printf(a, "SETQUOTA %s ()", root));
	buffer_fini(&limits);
	return true;
}

static bool send_setting(struct import_user *u, struct bytes command)
{
	struct import_link *l = bytes_starts(command, BYTES_LIT("SETQUOTA")) ? &u->admin : &u->own;

	import_link_begin(l, "%.*s", BYTES_FMT(command));
	if (import_link_run(l, NULL, NULL, &u->why) || import_link_said(l, "NONEXISTENT"))
		return true;
	(void)fault_context(&u->why, "%.*s", BYTES_FMT(command));
	if (import_link_said(l, "USEATTR")) { /* other servers let two folders have one use */
		import_note(u, NULL, "%s", u->why.what);
		return true;
	}
	if (l->asker != NULL)
		import_problem(u, NULL);
	return false;
}

static bool apply_wishes(struct import_wishes *w)
{
	struct import_user *u = w->user;
	struct map_iter it = { 0 };
	struct bytes undo;
	void *command;
	bool is_changed = false;

	while (w->is_complete && map_next(&w->applied, &it, &undo, &command)) {
		if (map_get(&w->wanted, undo) == NULL && send_setting(u, undo)) {
			(void)map_take(&w->applied, undo);
			is_changed = true;
		}
	}
	for (it = (struct map_iter){ 0 }; map_next(&w->wanted, &it, &undo, &command);) {
		if (!bytes_equal_str(bytes_of(map_get(&w->applied, undo)), command) &&
		    send_setting(u, bytes_of(command))) {
			(void)map_put(&w->applied, undo, command);
			is_changed = true;
		}
	}
	return (!is_changed || import_table_save(u, "settings", &w->applied)) && u->own.asker != NULL &&
	       u->admin.asker != NULL;
}

bool import_settings(struct import_user *u)
{
	struct import_wishes w = { .user = u, .is_complete = u->has_subscriptions };
	bool ok = u->is_reset ? import_table_save(u, "settings", &w.applied)
	                      : import_table_load(u, "settings", &w.applied);

	update_applied_quota(&w);
	u->examined = NULL;
	for (const struct import_folder *f = u->folders; ok && f < u->folders + u->folder_count; f++) {
		if (f->is_here)
			ok = wish_for_folder(&w, f);
		else
			leave_as_applied(&w, f);
	}
	ok = ok && (!import_offers(u, "QUOTA") || wish_for_quota(&w)) && apply_wishes(&w);
	map_fini(&w.wanted);
	map_fini(&w.applied);
	return ok;
}
