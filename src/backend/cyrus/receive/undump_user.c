/* undump_user.c - what comes with an INBOX: seen state, subscriptions and scripts. */
#include "undump.h"

/* The argument of a command about the owner of INBOX. */
static struct csync_value *dump_user_map(struct receiver *r, struct dump *inbox, const char *key, struct bytes text)
{
	struct csync_value *map = dump_put(&inbox->arena, NULL, NULL, CSYNC_MAP);
	struct buffer owner = { 0 };

	(void)names_owner(&r->names, inbox->name, &owner);
	dump_put_text(&inbox->arena, map, "USERID", receiver_keep(r, &owner));
	dump_put_text(&inbox->arena, map, key, text);
	return map;
}

static bool store_dumped_seen(struct receiver *r, struct dump *inbox, const struct cyrus_db *seen)
{
	for (size_t i = 0; i < seen->count; i++) {
		struct csync_value *map = dump_user_map(r, inbox, "UNIQUEID", seen->at[i].key);

		dump_put_text(&inbox->arena, map, "SEENUIDS", seen->at[i].value);
		if (!receive_seen(r, map))
			return false;
	}
	return true;
}

static bool store_dumped_subs(struct receiver *r, const struct dump *inbox, const struct cyrus_db *subs)
{
	struct copy c;
	bool ok = copy_find(r, inbox->name, &c) && receive_unsubscribe_all(r, &c);

	for (size_t i = 0; ok && i < subs->count; i++)
		ok = receive_subscribe(r, &c, subs->at[i].key, true);
	return ok;
}

static bool has_dumped_source(struct dump *inbox, struct bytes bytecode)
{
	const struct bytes name = bytes_sub(bytecode, 0, bytes_rfind(bytecode, '.'));

	return map_get(&inbox->files, bytes_of(arena_printf(&inbox->arena, "SIEVE-%.*s.script", BYTES_FMT(name)))) !=
	       NULL;
}

static bool has_script_dump(struct receiver *r, const struct dump *inbox)
{
	MAP_EACH (entry, &r->dumps) {
		if (((struct dump *)entry.value)->type == MAILBOX_SIEVE &&
		    bytes_equal(name_root(entry.key), inbox->name))
			return true;
	}
	return false;
}

/* Where Cyrus has a mailbox of scripts, that has their texts and says which is active. */
static bool store_dumped_scripts(struct receiver *r, struct dump *inbox)
{
	const struct csync_value *active = NULL;
	struct map_iter it = { 0 };
	struct bytes name, text;
	void *guid;

	while (map_next(&inbox->files, &it, &name, &guid)) {
		const struct bytes file = bytes_from(name, bytes_find(name, '-') + 1);
		struct csync_value *map;

		if (!bytes_starts(name, BYTES_LIT("SIEVE")))
			continue;
		if (bytes_ends(file, BYTES_LIT(".bc")) && !has_dumped_source(inbox, file)) {
			if (has_script_dump(r, inbox))
				continue;
			return dump_refuse(r, inbox,
			                   arena_printf(&r->arena, "the script %.*s came without its text",
			                                BYTES_FMT(file)));
		}
		if (!dump_file(r, inbox, name, RECEIVER_LINE_MAX, &text))
			return false;
		map = dump_user_map(r, inbox, "FILENAME", file);
		dump_put(&inbox->arena, map, "CONTENT", CSYNC_TEXT)->text = text;
		if (!receive_sieve(r, map))
			return false;
		if (bytes_starts(name, BYTES_LIT("SIEVED-")))
			active = map;
	}
	return active == NULL || receive_activate(r, active);
}

/* Folders of an earlier push that the user has deleted since would come back. */
static bool discard_unannounced(struct receiver *r, const struct dump *inbox)
{
	struct copies all;
	bool ok = copy_list(r, inbox->name, &all);

	for (size_t i = 0; ok && i < all.count; i++)
		ok = all.at[i].is_live || map_get(&r->dumps, all.at[i].name) != NULL || receive_discard(r, &all.at[i]);
	return ok;
}

static bool store_waiting_dumps(struct receiver *r, const struct dump *inbox, const struct cyrus_db *seen)
{
	MAP_EACH (entry, &r->dumps) {
		struct dump *d = entry.value;

		if (!d->is_waiting || !bytes_equal(name_root(entry.key), inbox->name))
			continue;
		if (!dump_store(r, d, seen))
			return false;
		dump_drop_files(d);
	}
	return true;
}

bool dump_store_user(struct receiver *r, struct dump *inbox)
{
	struct bytes seen_file, subs_file;
	struct cyrus_db seen, subs;
	struct fault why;

	if (!dump_file(r, inbox, BYTES_LIT("SEEN"), RECEIVER_LINE_MAX, &seen_file) ||
	    !dump_file(r, inbox, BYTES_LIT("SUBS"), RECEIVER_LINE_MAX, &subs_file))
		return false;
	if (!cyrus_seen_read(seen_file, &inbox->arena, &seen, &why) ||
	    !cyrus_subs_read(subs_file, inbox->name, &inbox->arena, &subs, &why))
		return dump_refuse(r, inbox, why.what);
	return dump_store(r, inbox, &seen) && discard_unannounced(r, inbox) && store_waiting_dumps(r, inbox, &seen) &&
	       store_dumped_seen(r, inbox, &seen) && store_dumped_subs(r, inbox, &subs) &&
	       store_dumped_scripts(r, inbox);
}
