/* import_virtual.c - finds Dovecot's virtual folders, which would double the mail of the folders that they show. Only
 * its FETCH item X-MAILBOX, which names the folder that holds a message, distinguishes them from real ones. */
#include "import_private.h"

#include "imap_response.h"

struct home_census {
	const struct import_folder *folder;
	const struct map *listed; /* the source's names of all folders */
	uint32_t elsewhere;       /* messages that another listed folder holds */
	uint32_t unlisted;        /* messages of a folder that the source hides */
};

/* Dovecot does not advertise X-MAILBOX, and other servers may end a session after a command that they do not know. */
static bool may_be_dovecot(const struct import_user *u)
{
	return !u->job->source->has_keys && import_offers(u, "URL-PARTIAL");
}

/* After a refusal. */
static bool lacks_the_item(const struct import_user *u)
{
	struct imap_response r;

	return imap_response_parse(import_link_response(&u->source), &r) && bytes_equal_nocase_str(r.word, "BAD");
}

static void take_message_home(void *arg, uint64_t number, const struct imap_value *word)
{
	struct home_census *c = arg;
	const struct bytes home = imap_value_text(imap_value_get(word->next, "X-MAILBOX"));

	(void)number;
	if (home.n == 0 || bytes_equal_str(home, c->folder->source))
		return;
	if (map_get(c->listed, home) != NULL)
		c->elsewhere++;
	else
		c->unlisted++;
}

static bool count_message_homes(struct import_user *u, struct home_census *c, const char *messages)
{
	c->elsewhere = c->unlisted = 0;
	import_link_begin(&u->source, "FETCH %s (X-MAILBOX)", messages);
	return import_ask(u, take_message_home, c, &u->why);
}

static const char *advise_skip(struct import_user *u, const struct import_folder *f, const char *finding)
{
	return arena_printf(&u->arena, "%s: give --skip %s to leave it out", finding,
	                    import_choices_quote(&u->arena, f->shown));
}

/* REAL_SPACES gets F's namespace if F is real. False: the source has refused the question. */
static bool judge_folder(struct import_user *u, struct import_folder *f, const struct map *listed, uint32_t exists,
                         struct map *real_spaces)
{
	struct home_census c = { .folder = f, .listed = listed };

	if (!count_message_homes(u, &c, "1"))
		return false;
	if (c.elsewhere + c.unlisted == 0) {
		if (f->space != NULL)
			(void)map_put(real_spaces, bytes_of(f->space), u);
		return true;
	}
	if (!count_message_homes(u, &c, "1:*"))
		return false;
	if (f->kind == IMPORT_INBOX) {
		import_common_decision(
			u, f,
			"is a virtual folder, which doubles mail: leave out the folders that it shows with --skip");
	} else if (c.unlisted > 0 || c.elsewhere < exists) {
		import_common_decision(
			u, f,
			advise_skip(u, f,
		                    "is a virtual folder, but is copied because no other folder has some of its mail"));
	} else {
		f->kind = IMPORT_SKIPPED;
		import_common_decision(u, f,
		                       "is a virtual folder, and is left out because other folders have its mail; "
		                       "if an earlier run has copied it, delete it in Roost");
	}
	return true;
}

/* Without a message, the only sign is that virtual folders need a namespace of their own. */
static void name_empty_folders(struct import_user *u, const struct map *empty, const struct map *real_spaces)
{
	MAP_EACH (entry, empty) {
		const struct import_folder *f = entry.value;

		if (map_get(real_spaces, bytes_of(f->space)) == NULL)
			import_common_decision(
				u, f, advise_skip(u, f, "may be a virtual folder, but is copied because it is empty"));
	}
}

bool import_virtual_leave_out(struct import_user *u)
{
	struct map listed = { 0 }, empty = { 0 }, real_spaces = { 0 };
	bool ok = true;

	if (u->is_shared || !may_be_dovecot(u))
		return true;
	for (size_t i = 0; i < u->folder_count; i++)
		(void)map_put(&listed, bytes_of(u->folders[i].source), u);
	for (size_t i = 0; i < u->foreign_count; i++)
		(void)map_put(&listed, bytes_of(u->foreign[i].source), u);
	for (struct import_folder *f = u->folders; ok && f < u->folders + u->folder_count; f++) {
		struct import_pass p = { .user = u, .folder = f };

		if (f->kind > IMPORT_FOLDER)
			continue;
		/* The import of the folder reports why it cannot be opened. */
		if (!u->job->source->examine(&p))
			ok = !u->has_given_up && u->job->source->open(u);
		else if (p.source.exists == 0 && f->space != NULL)
			(void)map_put(&empty, bytes_of(f->source), f);
		else if (p.source.exists > 0 && !judge_folder(u, f, &listed, p.source.exists, &real_spaces) &&
		         lacks_the_item(u))
			break;
	}
	name_empty_folders(u, &empty, &real_spaces);
	map_fini(&listed);
	map_fini(&empty);
	map_fini(&real_spaces);
	return ok && !u->has_given_up;
}
