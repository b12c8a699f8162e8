/* import_wishes.c - sends or compares the settings that import_settings.c and import_readers.c have collected. */
#include "import_wishes.h"

#include <string.h>

#include "imap_writer.h"

const char *import_quote(struct arena *a, const char *text)
{
	struct buffer b = { 0 };

	imap_write_string(&b, bytes_of(text), true);
	return arena_adopt_str(a, &b);
}

bool import_wishes_begin(struct import_wishes *w, struct import_user *u, const char *table)
{
	*w = (struct import_wishes){ .user = u, .table = table };
	return u->is_reset ? import_table_save(u, table, &w->applied) : import_table_load(u, table, &w->applied);
}

void import_wishes_end(struct import_wishes *w)
{
	map_fini(&w->wanted);
	map_fini(&w->present);
	map_fini(&w->applied);
	map_fini(&w->kept);
}

bool import_wishes_need_present(const struct import_wishes *w)
{
	return w->user->is_checking ? w->user->is_in_roost : import_mirrors(w->user);
}

void import_wish(struct import_wishes *w, struct map *to, const char *undo, struct import_wish wish)
{
	struct import_wish *copy = arena_alloc(&w->user->arena, sizeof(*copy));

	*copy = wish;
	(void)map_put(to, bytes_of(undo), copy);
}

void import_wishes_keep(struct import_wishes *w, const char *verb, const char *target)
{
	struct arena *a = &w->user->arena;
	const char *name = target != NULL ? import_quote(a, target) : NULL;
	const char *words = verb == NULL ? name : name == NULL ? verb : arena_printf(a, "%s %s", verb, name);

	(void)map_put(&w->kept, bytes_of(words), w);
}

/* Whether the first words of TEXT are a key of KEYS. */
static bool begins_with_key(const struct map *keys, struct bytes text)
{
	for (size_t n = 1; n <= text.n; n++) {
		if ((n == text.n || text.p[n] == ' ') && map_get(keys, bytes_sub(text, 0, n)) != NULL)
			return true;
	}
	return false;
}

static bool is_kept_setting(const struct import_wishes *w, struct bytes undo)
{
	return begins_with_key(&w->kept, undo) ||
	       begins_with_key(&w->kept, bytes_from(undo, bytes_find(undo, ' ') + 1));
}

static void wish_for_subscription(struct import_wishes *w, struct map *to, const struct import_folder *f,
                                  const char *target)
{
	struct arena *a = &w->user->arena;
	const char *name = import_quote(a, target);

	import_wish(w, to, arena_printf(a, "UNSUBSCRIBE %s", name),
	            (struct import_wish){ .folder = f,
	                                  .command = arena_printf(a, "SUBSCRIBE %s", name),
	                                  .subject = "subscription",
	                                  .value = "yes",
	                                  .is_addition = f != NULL && (f->is_new || f->kind >= IMPORT_OF_OTHER_USER) });
}

static void take_present_subscription(void *arg, uint64_t number, const struct imap_value *word)
{
	struct import_wishes *w = arg;

	(void)number;
	if (imap_value_is(word, "LSUB"))
		wish_for_subscription(w, &w->present, NULL,
		                      arena_str(&w->user->arena, imap_value_text(imap_value_after(word, 3))));
}

bool import_wishes_subscribe(struct import_wishes *w, const struct import_folder *folders, size_t count)
{
	struct import_user *u = w->user;

	if (!u->has_subscriptions)
		import_wishes_keep(w, "UNSUBSCRIBE", NULL);
	for (const struct import_folder *f = folders; f < folders + count; f++) {
		if (f->is_here && f->is_subscribed)
			wish_for_subscription(w, &w->wanted, f, f->target);
	}
	import_link_begin(&u->own, "LSUB \"\" \"*\"");
	return !import_wishes_need_present(w) || import_link_run(&u->own, take_present_subscription, w, &u->why);
}

/* ---- comparing ---- */

static bool is_unwanted_right(const struct import_wishes *w, struct bytes undo, const struct import_wish *present)
{
	return present->kind != WISH_SETTING && map_get(&w->wanted, undo) == NULL && !is_kept_setting(w, undo);
}

static bool has_right_to_read(const struct import_wish *wish)
{
	return wish != NULL && strchr(wish->value, 'r') != NULL;
}

/* One of SOURCE and PRESENT may be NULL. After the switch, an entry in Roost is its owner's choice. */
static void report_unequal_wish(struct import_user *u, const struct import_wish *source,
                                const struct import_wish *present)
{
	const struct import_wish *wish = source != NULL ? source : present;
	const char *text = arena_printf(&u->arena, "%s: %s at the source, %s in Roost", wish->subject,
	                                source != NULL ? source->value : "none",
	                                present != NULL ? present->value : "none");
	bool exposes = false;

	if (wish->kind == WISH_GRANT)
		exposes = has_right_to_read(present) && !has_right_to_read(source);
	else if (wish->kind == WISH_DENIAL)
		exposes = has_right_to_read(source) && !has_right_to_read(present);
	if (exposes && !u->is_switched)
		import_exposure(u, wish->folder, text);
	else
		import_difference(u, wish->folder, "%s", text);
}

static void compare_wishes(struct import_wishes *w)
{
	MAP_EACH (entry, &w->wanted) {
		const struct import_wish *wish = entry.value, *present = map_get(&w->present, entry.key);

		if (present == NULL || strcmp(present->value, wish->value) != 0)
			report_unequal_wish(w->user, wish, present);
	}
	MAP_EACH (entry, &w->present) {
		if (is_unwanted_right(w, entry.key, entry.value))
			report_unequal_wish(w->user, NULL, entry.value);
	}
}

/* ---- applying ---- */

/* The table then describes what Roost has, so that everything else is sent again or undone. */
static void adopt_present(struct import_wishes *w)
{
	MAP_EACH (entry, &w->wanted)
		(void)map_take(&w->applied, entry.key);
	MAP_EACH (entry, &w->present) {
		const struct import_wish *present = entry.value;

		if (map_get(&w->wanted, entry.key) != NULL || is_unwanted_right(w, entry.key, present))
			(void)map_put(&w->applied, entry.key, arena_str(&w->user->arena, bytes_of(present->command)));
	}
}

static bool send_setting(struct import_wishes *w, struct bytes command)
{
	struct import_user *u = w->user;
	const bool is_quota = bytes_starts(command, BYTES_LIT("SETQUOTA"));
	struct import_link *l = is_quota ? &u->admin : &u->own;

	import_link_begin(l, "%.*s", BYTES_FMT(command));
	if (is_quota && w->other_limits != NULL) {
		l->command.n--;
		buffer_addf(&l->command, "%s%s)", bytes_ends(command, BYTES_LIT("()")) ? "" : " ", w->other_limits);
	}
	if (import_link_run(l, NULL, NULL, &u->why) || import_link_said(l, "NONEXISTENT"))
		return true;
	if (import_link_said(l, "CANNOT") && bytes_search(command, BYTES_LIT("group:")) < command.n)
		(void)fault_context(&u->why, "run `roost group create` with all members of the group");
	(void)fault_context(&u->why, "%.*s", BYTES_FMT(command));
	if (l->asker != NULL && !import_link_said(l, "UNAVAILABLE"))
		import_problem(u, NULL);
	return false;
}

/* It is DELETEACL "FOLDER" "-NAME". A quotation mark within a name is escaped. */
static bool is_undoing_denial(struct bytes undo)
{
	return bytes_starts(undo, BYTES_LIT("DELETEACL ")) && bytes_search(undo, BYTES_LIT("\" \"-")) < undo.n;
}

/* These two return whether the table has changed. */

static bool undo_unwanted(struct import_wishes *w, bool of_denials)
{
	bool is_changed = false;

	MAP_EACH (entry, &w->applied) {
		if (w->user->is_switched || import_has_lost_backend(w->user) ||
		    map_get(&w->wanted, entry.key) != NULL || is_kept_setting(w, entry.key) ||
		    is_undoing_denial(entry.key) != of_denials || !send_setting(w, entry.key))
			continue;
		(void)map_take(&w->applied, entry.key);
		is_changed = true;
	}
	return is_changed;
}

/* FAILED gets the folders in which a command has failed. */
static bool apply_wanted(struct import_wishes *w, enum wish_kind kind, struct map *failed)
{
	bool is_changed = false;

	MAP_EACH (entry, &w->wanted) {
		const struct import_wish *wish = entry.value;
		const char *applied = map_get(&w->applied, entry.key);

		if (wish->kind != kind || bytes_equal_str(bytes_of(applied), wish->command) ||
		    import_has_lost_backend(w->user) ||
		    (w->user->is_switched && (applied != NULL || !wish->is_addition)))
			continue;
		if (!send_setting(w, bytes_of(wish->command))) {
			(void)map_put_u64(failed, (uintptr_t)wish->folder, w);
			continue;
		}
		(void)map_put(&w->applied, entry.key, arena_str(&w->user->arena, bytes_of(wish->command)));
		is_changed = true;
	}
	return is_changed;
}

/* Without one of its denials, a folder's grants would reach more people than at the source. */
static void withhold_grants(struct import_wishes *w, const struct map *failed)
{
	MAP_EACH (entry, &w->wanted) {
		const struct import_wish *wish = entry.value;

		if (wish->kind != WISH_GRANT || map_get_u64(failed, (uintptr_t)wish->folder) == NULL)
			continue;
		import_note(w->user, wish->folder, "left out until its denials can be stored: %s", wish->subject);
		(void)map_take(&w->wanted, entry.key);
	}
}

bool import_wishes_fulfil(struct import_wishes *w)
{
	struct import_user *u = w->user;
	struct map failed = { 0 };
	const uint64_t problems = u->counts[IMPORT_PROBLEMS];
	bool is_changed = import_mirrors(u) || u->job->task == IMPORT_SWITCH_BACK;

	if (u->is_checking) {
		if (u->is_in_roost)
			compare_wishes(w);
		return true;
	}
	if (import_mirrors(u))
		adopt_present(w);
	/* A denial ends last, when the grants from which it has excepted somebody are gone or narrower. */
	is_changed |= undo_unwanted(w, false);
	is_changed |= apply_wanted(w, WISH_DENIAL, &failed);
	if (failed.n > 0) {
		withhold_grants(w, &failed);
		is_changed |= undo_unwanted(w, false);
	}
	is_changed |= apply_wanted(w, WISH_GRANT, &failed);
	if (u->counts[IMPORT_PROBLEMS] == problems)
		is_changed |= undo_unwanted(w, true);
	is_changed |= apply_wanted(w, WISH_SETTING, &failed);
	map_fini(&failed);
	return (!is_changed || import_table_save(u, w->table, &w->applied)) && !import_has_lost_backend(u);
}
