/* fuzz_dovecot_acl.c - the file dovecot-acl of a folder that is imported, as a user's own folder and as a shared one.
 *
 * Each resulting entry can be stored in an ACL. If the file has only Dovecot's own forms, the target also computes the
 * rights of several users as Dovecot does, and none of them may have more in Roost. If it only grants rights to
 * users with plain names, they have the same rights in both. */
#include "chars.h"
#include "fuzz_files.h"
#include "import_rights.h"
#include "import_tree.h"
#include "words.h"

/* From the least to the most specific. */
enum rank { NO_MATCH, ANYONE, AUTHENTICATED, GROUP, USER, OVERRIDING_GROUP, UNKNOWN_FORM };

struct reader {
	const char *old_name, *new_name, *groups;
};

static const struct reader readers[] = { { "rob", "bob", "staff" },
	                                 { "carl", "carl", "staff sales" },
	                                 { "dora", "dora", "AD\\users" },
	                                 { "owner", "owner", "sales" } };

/* In the order of enum acl_right. */
static const char right_letters[] = "lrswipkxtea";
static const char right_names[] = "lookup read write-seen write insert post create delete write-deleted expunge admin";

static struct config *config;

/* ---- the rights in Dovecot ---- */

/* The rights of the most specific entries replace the others. Grants and denials are ranked separately. */
struct ranked_rights {
	enum rank rank;
	acl_rights_t rights;
};

static bool take_prefix(struct bytes *text, const char *prefix)
{
	const bool has = bytes_starts(*text, bytes_of(prefix));

	*text = bytes_from(*text, has ? strlen(prefix) : 0);
	return has;
}

static bool is_in_group(void *reader, struct bytes group, struct bytes user)
{
	(void)user;
	return words_have(bytes_of(((const struct reader *)reader)->groups), group);
}

/* The settings decide whether a name in another case or with a domain is another user. */
static enum rank rank_of_user(const struct reader *r, struct bytes name)
{
	struct bytes local;

	if (bytes_equal_str(name, r->old_name))
		return USER;
	local = bytes_cut(&name, '@');
	return bytes_equal_nocase_str(local, r->old_name) ? UNKNOWN_FORM : NO_MATCH;
}

static enum rank rank_for(const struct reader *r, struct bytes identifier)
{
	if (bytes_has_word(BYTES_LIT("anyone anonymous"), identifier))
		return ANYONE;
	if (bytes_equal_str(identifier, "authenticated"))
		return AUTHENTICATED;
	if (bytes_equal_str(identifier, "owner"))
		return NO_MATCH;
	if (take_prefix(&identifier, "user="))
		return rank_of_user(r, identifier);
	if (take_prefix(&identifier, "group="))
		return is_in_group((void *)r, identifier, BYTES_NONE) ? GROUP : NO_MATCH;
	if (take_prefix(&identifier, "group-override="))
		return is_in_group((void *)r, identifier, BYTES_NONE) ? OVERRIDING_GROUP : NO_MATCH;
	return UNKNOWN_FORM;
}

static acl_rights_t right_with_name(struct bytes name)
{
	struct bytes list = bytes_of(right_names);

	for (acl_rights_t right = 1; list.n > 0; right <<= 1) {
		if (bytes_equal(bytes_cut(&list, ' '), name))
			return right;
	}
	return 0;
}

/* TEXT is "[LETTERS] [:NAMES]". False: it has another form. */
static bool read_rights(struct bytes text, acl_rights_t *rights_r)
{
	const struct bytes letters = bytes_trim(bytes_cut(&text, ':'));

	*rights_r = 0;
	for (size_t i = 0; i < letters.n; i++) {
		const size_t bit = bytes_find(bytes_of(right_letters), letters.p[i]);

		if (bit == strlen(right_letters))
			return false;
		*rights_r |= 1u << bit;
	}
	for (struct bytes word; words_next(&text, &word);) {
		while (word.n > 0)
			*rights_r |= right_with_name(bytes_cut(&word, ','));
	}
	return true;
}

static struct bytes take_quoted(struct bytes *line, struct arena *a)
{
	struct buffer text = { 0 };

	while (line->n > 0 && !take_prefix(line, "\"")) {
		(void)take_prefix(line, "\\");
		buffer_add_u8(&text, fuzz_take_byte(line));
	}
	return arena_adopt(a, &text);
}

/* Such an entry needs no denial in Roost, so it cannot take rights from anybody. */
static bool is_grant_to_plain_user(struct bytes identifier)
{
	if (!take_prefix(&identifier, "user=") || identifier.n == 0)
		return false;
	for (size_t i = 0; i < identifier.n; i++) {
		if (identifier.p[i] < 'a' || identifier.p[i] > 'z')
			return false;
	}
	return true;
}

/* False: TEXT has a line whose meaning is not certain. *IS_EXACT_R: Roost has no reason to give fewer rights. */
static bool rights_in_dovecot(const struct reader *r, struct bytes text, struct arena *a, acl_rights_t *rights_r,
                              bool *is_exact_r)
{
	struct ranked_rights granted = { 0 }, denied = { 0 };

	*is_exact_r = true;
	while (text.n > 0) {
		struct bytes line = bytes_trim(fuzz_take_line(&text)), identifier;
		struct ranked_rights entry, *sum;

		if (line.n == 0 || line.p[0] == '#')
			continue;
		if (take_prefix(&line, "\""))
			identifier = take_quoted(&line, a);
		else
			(void)words_next(&line, &identifier);
		if (!is_grant_to_plain_user(identifier))
			*is_exact_r = false;
		sum = take_prefix(&identifier, "-") ? &denied : &granted;
		entry.rank = rank_for(r, identifier);
		if (entry.rank == UNKNOWN_FORM || !read_rights(line, &entry.rights))
			return false;
		if (entry.rank > sum->rank)
			*sum = entry;
		else if (entry.rank == sum->rank && entry.rank != NO_MATCH)
			sum->rights |= entry.rights;
	}
	*rights_r = granted.rights & ~denied.rights;
	return true;
}

/* ---- the rights in Roost ---- */

static void check_readers(struct bytes text, struct bytes acl, struct arena *a)
{
	for (const struct reader *r = readers; r < readers + sizeof(readers) / sizeof(readers[0]); r++) {
		const struct acl_groups groups = { .has = is_in_group, .arg = (void *)r };
		const struct acl_user user = { bytes_of(r->new_name), config, &groups };
		const acl_rights_t imported = acl_rights_of(acl, &user, false);
		acl_rights_t allowed;
		bool is_exact;

		if (!rights_in_dovecot(r, text, a, &allowed, &is_exact))
			continue;
		FUZZ_CHECK((imported & ~allowed) == 0);
		if (is_exact)
			FUZZ_CHECK(imported == allowed);
	}
}

static enum import_membership find_membership(const struct import_user *u, struct bytes group)
{
	(void)u;
	if (bytes_equal_str(group, "staff"))
		return IMPORT_NO_MEMBER;
	return bytes_equal_str(group, "sales") ? IMPORT_MEMBER : IMPORT_GROUP_UNKNOWN;
}

static void import_folder(struct import_tree *tree, struct bytes text, bool is_shared)
{
	struct import_account ann = { .old_name = "ann", .new_name = "ann", .shown = "ann" };
	struct import_job job = { .config = config, .source = &import_from_files, .is_shared = is_shared };
	struct import_user u = { .job = &job, .account = &ann, .login = &ann, .name = "ann", .tree = tree };
	struct import_rights rights = { 0 };
	struct buffer acl = { 0 };

	job.find_membership = find_membership;
	u.is_shared = is_shared;
	u.names = names_of(config, BYTES_LIT("ann"), false);
	(void)map_put(&job.new_names, BYTES_LIT("rob"), "bob");
	(void)map_put(&job.old_names, BYTES_LIT("bob"), "rob");
	FUZZ_CHECK(import_rights_of_source(&u, &(struct import_folder){ .path = ".", .shown = "INBOX" }, &rights));
	MAP_EACH (entry, &rights.entries) {
		FUZZ_CHECK(entry.key.n > 0 && !chars_have_control(entry.key));
		buffer_addf(&acl, "%.*s\t%s\t", BYTES_FMT(entry.key),
		            import_rights_letters(&u.arena, import_rights_in(entry.value)));
	}
	check_readers(text, buffer_bytes(&acl), &u.arena);
	buffer_fini(&acl);
	import_rights_fini(&rights);
	map_fini(&job.new_names);
	map_fini(&job.old_names);
	arena_fini(&u.arena);
}

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	struct fault why;

	(void)argc, (void)argv;
	config = config_parse(BYTES_LIT("virtdomains: userid\ndefaultdomain: example.org\n"), "file", &why);
	FUZZ_CHECK(config != NULL);
	FUZZ_CHECK(freopen("/dev/null", "w", stdout) != NULL); /* the import's notes */
	return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct bytes text = bytes_make(data, size);
	struct arena a = { 0 };
	const char *dir = fuzz_make_directory(&a);
	struct fault why;
	struct import_tree *tree = import_tree_new(&a, dir, 0, &why);

	FUZZ_CHECK(tree != NULL);
	fuzz_write_file(&a, dir, BYTES_LIT("dovecot-acl"), text);
	import_folder(tree, text, false);
	import_folder(tree, text, true);
	arena_fini(&a);
	return 0;
}
