/* import_settings.c - collects the subscriptions, special uses, rights and quota of a user's folders on both sides. */
#include <inttypes.h>
#include <string.h>

#include "import_closing.h"
#include "import_wishes.h"

#include "special_use.h"

/* ---- rights ---- */

/* A shared folder counts as switched with its first reader, but the others still have to get their rights. */
static void wish_for_rights(struct import_wishes *w, struct map *to, const struct import_folder *f,
                            const struct import_rights *rights)
{
	struct arena *a = &w->user->arena;
	const char *folder = import_quote(a, f->target);
	const bool is_new_share = w->user->account->share != NULL && f->is_new && w->applied.n == 0;

	MAP_EACH (entry, &rights->entries) {
		const bool is_denial = entry.key.p[0] == '-';
		const char *who = arena_str(a, entry.key), *quoted = import_quote(a, who);
		const char *letters = import_rights_letters(a, import_rights_in(entry.value));

		import_wish(w, to, arena_printf(a, "DELETEACL %s %s", folder, quoted),
		            (struct import_wish){
				    .kind = is_denial ? WISH_DENIAL : WISH_GRANT,
				    .folder = f,
				    .command = arena_printf(a, "SETACL %s %s %s", folder, quoted, letters),
				    .subject = arena_printf(a, is_denial ? "rights denied to %s" : "rights of %s",
		                                            who + is_denial),
				    .value = letters,
				    .is_addition = is_new_share || map_get(&rights->unswitched, entry.key) != NULL });
	}
}

/* Entries in Roost that the source cannot contradict are left alone. So is the right to post, which shows no mail. */
static void drop_unrelated_rights(const struct import_rights *source, struct import_rights *here)
{
	MAP_EACH (entry, &here->entries) {
		if (map_get(&source->entries, entry.key) == NULL &&
		    (source->is_partial || import_rights_in(entry.value) == ACL_POST))
			(void)map_take(&here->entries, entry.key);
	}
}

/* The entries of SOURCE are only the rights that the readers of this run have. An earlier run may have read the ACL,
 * and then a group or "anyone" can provide these rights. Each reader's step verifies that. */
static void drop_inherited_rights(struct import_rights *source, const struct import_rights *here)
{
	acl_rights_t inherited = 0;

	MAP_EACH (entry, &here->entries) {
		if (bytes_starts(entry.key, BYTES_LIT("group:")) || bytes_equal_str(entry.key, "anyone"))
			inherited |= import_rights_in(entry.value);
	}
	MAP_EACH (entry, &source->entries) {
		if (map_get(&here->entries, entry.key) == NULL && (import_rights_in(entry.value) & ~inherited) == 0)
			(void)map_take(&source->entries, entry.key);
	}
}

/* GRANTEES gets the identifiers that have rights, and GROUPS the names of the groups in the ACL. */
static bool collect_rights(struct import_wishes *w, const struct import_folder *f, struct map *grantees,
                           struct map *groups)
{
	struct import_user *u = w->user;
	struct import_rights source = { 0 }, here = { 0 };
	bool ok = import_rights_of_source(u, f, &source) && import_closing_prepare(u, f, &source);
	const bool is_of_readers = source.is_partial && u->account->share != NULL;

	if (ok && f->is_here && (is_of_readers || import_wishes_need_present(w)))
		ok = import_rights_here(u, f, &here);
	if (is_of_readers)
		drop_inherited_rights(&source, &here);
	if (source.is_partial && !u->job->source->has_keys)
		import_wishes_keep(w, "DELETEACL", f->target);
	if (u->job->is_shared && f->is_new && source.entries.n == 0)
		import_decision(u, f, "is private until you grant rights with `roost acl set`");
	MAP_EACH (entry, &source.entries) {
		if (entry.key.p[0] != '-')
			(void)map_put(grantees, entry.key, w);
		if (acl_is_group(entry.key))
			(void)map_put(groups, bytes_from(entry.key, bytes_find(entry.key, ':') + 1), w);
	}
	drop_unrelated_rights(&source, &here);
	if (f->is_here) {
		wish_for_rights(w, &w->wanted, f, &source);
		wish_for_rights(w, &w->present, f, &here);
	}
	import_rights_fini(&source);
	import_rights_fini(&here);
	return ok;
}

static bool collect_all_rights(struct import_wishes *w)
{
	struct import_user *u = w->user;
	struct map grantees = { 0 }, groups = { 0 };
	bool ok = true;

	for (const struct import_folder *f = u->folders; ok && f < u->folders + u->folder_count; f++) {
		if (f->is_here || (u->is_checking && f->kind <= IMPORT_FOLDER))
			ok = collect_rights(w, f, &grantees, &groups);
	}
	if (ok && u->job->task == IMPORT_CHECK && !u->is_shared && grantees.n > 0)
		import_decision(u, NULL, "shares folders, and should be switched together with: %s",
		                import_report_names(&u->arena, &grantees));
	if (ok && u->job->task == IMPORT_CHECK && !u->is_in_roost && groups.n > 0)
		import_decision(u, NULL, "needs these groups from `roost group create`, with all their members: %s",
		                import_report_names(&u->arena, &groups));
	map_fini(&grantees);
	map_fini(&groups);
	return ok;
}

/* ---- special uses ---- */

static void wish_for_uses(struct import_wishes *w, struct map *to, const struct import_folder *f, const char *target,
                          unsigned uses)
{
	struct arena *a = &w->user->arena;
	const char *head = arena_printf(a, "SETMETADATA %s (/private/specialuse", import_quote(a, target)), *value;
	struct buffer text = { 0 };

	special_use_write(&text, uses);
	value = arena_adopt_str(a, &text);
	import_wish(w, to, arena_printf(a, "%s NIL)", head),
	            (struct import_wish){ .folder = f,
	                                  .command = arena_printf(a, "%s %s)", head, import_quote(a, value)),
	                                  .subject = "special use",
	                                  .value = value });
}

/* Other servers let several folders have one use. The one with the most mail keeps it. */
static unsigned uses_to_keep(const struct import_user *u, const struct import_folder *f)
{
	unsigned uses = f->uses;

	for (const struct import_folder *other = u->folders; uses != 0 && other < u->folders + u->folder_count;
	     other++) {
		if (other->is_here && (other->exists > f->exists || (other->exists == f->exists && other < f)))
			uses &= ~other->uses;
	}
	return uses;
}

struct use_listing {
	struct import_wishes *wishes;
	struct map of_folder; /* the uses in Roost, by name */
};

static void take_present_uses(void *arg, uint64_t number, const struct imap_value *word)
{
	struct use_listing *l = arg;
	const struct bytes name = imap_value_text(imap_value_after(word, 3));
	unsigned uses = 0;

	(void)number;
	for (const struct imap_value *v = imap_value_first(word->next); v != NULL; v = v->next) {
		unsigned use;

		uses |= special_use_parse(v->text, &use) ? use : 0;
	}
	if (!imap_value_is(word, "LIST") || uses == 0)
		return;
	(void)map_put(&l->of_folder, name, (void *)(uintptr_t)uses);
	wish_for_uses(l->wishes, &l->wishes->present, NULL, arena_str(&l->wishes->user->arena, name), uses);
}

/* A new user's default folders have the uses that their own folders are about to get. */
static bool release_uses(struct import_user *u, const struct map *of_folder, const struct import_folder *f,
                         unsigned uses)
{
	MAP_EACH (entry, of_folder) {
		if (((uintptr_t)entry.value & uses) == 0 || bytes_equal_str(entry.key, f->target))
			continue;
		import_link_begin(&u->own, "SETMETADATA");
		import_link_add(&u->own, entry.key);
		buffer_add_str(&u->own.command, " (/private/specialuse NIL)");
		if (!import_link_run(&u->own, NULL, NULL, &u->why))
			return fault_context(&u->why, "the special use of %s", f->shown);
	}
	return true;
}

static bool is_use_applied(struct import_wishes *w, const struct import_folder *f)
{
	struct arena *a = &w->user->arena;

	return map_get(&w->applied, bytes_of(arena_printf(a, "SETMETADATA %s (/private/specialuse NIL)",
	                                                  import_quote(a, f->target)))) != NULL;
}

static bool collect_uses(struct import_wishes *w)
{
	struct import_user *u = w->user;
	struct use_listing l = { .wishes = w };
	bool ok = true, is_listed = false;

	for (const struct import_folder *f = u->folders; ok && f < u->folders + u->folder_count; f++) {
		const unsigned uses = f->is_here ? uses_to_keep(u, f) : 0;

		if (f->is_new && uses != f->uses)
			import_note(u, f,
			            "has no special use here, because another folder with more mail has the same");
		if (uses == 0)
			continue;
		wish_for_uses(w, &w->wanted, f, f->target, uses);
		if (!is_listed) {
			import_link_begin(&u->own, "LIST (SPECIAL-USE) \"\" \"*\"");
			ok = is_listed = import_link_run(&u->own, take_present_uses, &l, &u->why);
		}
		if (ok && !u->is_checking && !u->is_switched && (import_mirrors(u) || !is_use_applied(w, f)))
			ok = release_uses(u, &l.of_folder, f, uses);
	}
	map_fini(&l.of_folder);
	return ok;
}

/* ---- quota ---- */

struct quota_numbers {
	uint64_t storage, messages; /* limits; 0: none */
	uint64_t used_storage, used_messages;
	struct buffer other_limits;
};

/* Of several roots the lowest limit counts. */
static void take_quota_numbers(void *arg, uint64_t number, const struct imap_value *word)
{
	struct quota_numbers *q = arg;
	const struct imap_value *v = imap_value_is(word, "QUOTA") ? imap_value_first(imap_value_after(word, 2)) : NULL;

	(void)number;
	for (; v != NULL; v = imap_value_after(v, 3)) {
		const bool is_storage = imap_value_is(v, "STORAGE");
		const uint64_t n = imap_value_number(imap_value_after(v, 2), INT64_MAX >> 10);
		uint64_t *limit = is_storage ? &q->storage : &q->messages;

		if (!is_storage && !imap_value_is(v, "MESSAGE"))
			buffer_addf(&q->other_limits, " %.*s %" PRIu64, BYTES_FMT(v->text), n);
		else if (n > 0 && (*limit == 0 || n < *limit))
			*limit = n;
		if (is_storage || imap_value_is(v, "MESSAGE"))
			*(is_storage ? &q->used_storage : &q->used_messages) = imap_value_number(v->next, UINT64_MAX);
	}
}

static const char *quoted_quota_root(struct import_user *u)
{
	return import_quote(&u->arena, import_names_external(u, u->inbox, true));
}

/* The quota's commands name the user, who may have been renamed since they were applied. */
static void update_applied_quota(struct import_wishes *w)
{
	struct arena *a = &w->user->arena;
	const char *root = quoted_quota_root(w->user);

	MAP_EACH (entry, &w->applied) {
		const char *limits = strrchr(entry.value, '(');

		if (!bytes_starts(entry.key, BYTES_LIT("SETQUOTA ")) || limits == NULL)
			continue;
		(void)map_take(&w->applied, arena_copy(a, entry.key));
		(void)map_put(&w->applied, bytes_of(arena_printf(a, "SETQUOTA %s ()", root)),
		              arena_printf(a, "SETQUOTA %s %s", root, limits));
		return;
	}
}

static void wish_for_limits(struct import_wishes *w, struct map *to, const struct quota_numbers *q)
{
	struct arena *a = &w->user->arena;
	const char *root = quoted_quota_root(w->user), *value;
	struct buffer limits = { 0 };

	if (q->storage > 0)
		buffer_addf(&limits, " STORAGE %" PRIu64, q->storage);
	if (q->messages > 0)
		buffer_addf(&limits, " MESSAGE %" PRIu64, q->messages);
	value = arena_str(a, bytes_trim(buffer_bytes(&limits)));
	if (limits.n > 0)
		import_wish(w, to, arena_printf(a, "SETQUOTA %s ()", root),
		            (struct import_wish){ .command = arena_printf(a, "SETQUOTA %s (%s)", root, value),
		                                  .subject = "quota",
		                                  .value = value });
	buffer_fini(&limits);
}

/* A refusal means that the user has no quota. */
static bool read_quota_here(struct import_user *u, struct quota_numbers *q)
{
	import_link_begin(&u->admin, "GETQUOTA %s", quoted_quota_root(u));
	return import_link_run(&u->admin, take_quota_numbers, q, &u->why) || !import_has_lost_backend(u);
}

static bool is_limit_at_least(uint64_t limit, uint64_t other)
{
	return other == 0 ? limit == 0 : limit >= other;
}

/* An operator raises the quota of a user who arrives over it. That stays until the source changes its own. */
static void accept_raised_quota(struct import_wishes *w, const struct quota_numbers *source,
                                const struct quota_numbers *here)
{
	struct import_user *u = w->user;
	const struct bytes undo = bytes_of(arena_printf(&u->arena, "SETQUOTA %s ()", quoted_quota_root(u)));
	struct import_wish *wish = map_get(&w->wanted, undo);
	const char *applied = map_get(&w->applied, undo);

	if (wish == NULL || !is_limit_at_least(here->storage, source->storage) ||
	    !is_limit_at_least(here->messages, source->messages))
		return;
	if (applied != NULL ? strcmp(applied, wish->command) != 0
	                    : !u->is_checking && u->job->task != IMPORT_SWITCH_BACK)
		return;
	(void)map_put(&w->present, undo, wish);
	(void)map_put(&w->applied, undo, arena_str(&u->arena, bytes_of(wish->command)));
}

static bool collect_quota(struct import_wishes *w, struct quota_numbers *source)
{
	struct import_user *u = w->user;
	struct quota_numbers here = { 0 };
	bool ok;

	update_applied_quota(w);
	import_link_begin(&u->source, "GETQUOTAROOT INBOX");
	if (!import_ask(u, take_quota_numbers, source, &u->why)) {
		import_unread_setting(u, &u->folders[0], "GETQUOTAROOT");
		import_wishes_keep(w, "SETQUOTA", NULL);
	}
	ok = u->source.asker != NULL && read_quota_here(u, &here);
	wish_for_limits(w, &w->wanted, source);
	wish_for_limits(w, &w->present, &here);
	accept_raised_quota(w, source, &here);
	if (here.other_limits.n > 0)
		w->other_limits = arena_str(&u->arena, bytes_trim(buffer_bytes(&here.other_limits)));
	buffer_fini(&here.other_limits);
	buffer_fini(&source->other_limits);
	return ok;
}

/* The source may leave its trash out of the quota, and Roost does not. */
static bool note_excess(struct import_user *u, const struct quota_numbers *source)
{
	struct quota_numbers q = { 0 };
	const char *verb = u->is_in_roost || !u->is_checking ? "is" : "would be";

	if (u->is_checking && !u->is_in_roost)
		q = (struct quota_numbers){ .storage = source->storage,
			                    .messages = source->messages,
			                    .used_storage = u->counts[IMPORT_CHECKED_BYTES] >> 10,
			                    .used_messages = u->counts[IMPORT_CHECKED] };
	else if (!read_quota_here(u, &q))
		return false;
	if (q.storage > 0 && q.used_storage >= q.storage)
		import_decision(u, NULL,
		                "%s over quota in Roost, with %" PRIu64 " of %" PRIu64
		                " KiB: raise it with `roost quota set`",
		                verb, q.used_storage, q.storage);
	if (q.messages > 0 && q.used_messages >= q.messages)
		import_decision(u, NULL,
		                "%s over quota in Roost, with %" PRIu64 " of %" PRIu64
		                " messages: raise it with `roost quota set`",
		                verb, q.used_messages, q.messages);
	buffer_fini(&q.other_limits);
	return true;
}

/* Folders that were skipped, could not be opened, or stay although the source does not list them. */
static void keep_settings_of_absent(struct import_wishes *w)
{
	struct import_user *u = w->user;
	struct map opened = { 0 };

	for (const struct import_folder *f = u->folders; f < u->folders + u->folder_count; f++) {
		if (f->is_here)
			(void)map_put(&opened, bytes_of(f->source), w);
	}
	MAP_EACH (entry, &u->internal_of) {
		if (map_get(&opened, entry.key) == NULL)
			import_wishes_keep(w, NULL, import_names_external(u, entry.value, false));
	}
	map_fini(&opened);
}

bool import_settings(struct import_user *u)
{
	struct import_wishes w;
	struct quota_numbers quota = { 0 };
	bool ok = import_wishes_begin(&w, u, "settings");

	u->examined = NULL;
	keep_settings_of_absent(&w);
	ok = ok && collect_all_rights(&w) && import_wishes_subscribe(&w, u->folders, u->folder_count) &&
	     collect_uses(&w) && (u->is_shared || !import_offers(u, "QUOTA") || collect_quota(&w, &quota)) &&
	     import_wishes_fulfil(&w) &&
	     (u->is_shared || (u->is_checking && u->job->task != IMPORT_CHECK) || note_excess(u, &quota));
	import_wishes_end(&w);
	return ok;
}
