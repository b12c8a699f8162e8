/* import_rights.c - translates the ACLs of a source.
 *
 * In Roost and Cyrus, a user has the rights of all entries that apply to them. In Dovecot, the most specific entry
 * replaces the others, so a narrow entry beside a wide one for `anyone` has to become a denial. There, a global entry
 * also replaces all those of the folder itself. */
#include "import_rights.h"

#include <string.h>

#include "import_closing.h"
#include "import_files.h"

#include "arena_grow.h"
#include "chars.h"
#include "user_name.h"
#include "words.h"

#define DOVECOT_ACL_FILE "dovecot-acl"
#define MAX_ACL_FILE_BYTES (1u << 20)
#define OWNERS_MAIL_RIGHTS (ACL_READ | ACL_WRITE | ACL_INSERT | ACL_DELETE | ACL_EXPUNGE)

/* From the least to the most specific. */
enum grantee_class {
	GRANTEE_ANYONE,
	GRANTEE_AUTHENTICATED,
	GRANTEE_GROUP,
	GRANTEE_USER,
	GRANTEE_OVERRIDING_GROUP,
	GRANTEE_CLASSES
};

struct source_entry {
	enum grantee_class class;
	struct bytes name;
	acl_rights_t rights;
	bool is_denial, is_global;
};

struct source_acl {
	struct import_user *user;
	const struct import_folder *folder;
	struct arena arena;
	struct source_entry *entries;
	size_t count, cap;
	struct import_rights *result;
};

void import_rights_fini(struct import_rights *r)
{
	map_fini(&r->entries);
	map_fini(&r->unswitched);
}

acl_rights_t import_rights_in(const void *value)
{
	return (acl_rights_t)(uintptr_t)value;
}

const char *import_rights_letters(struct arena *a, acl_rights_t rights)
{
	struct buffer letters = { 0 };

	acl_rights_write(&letters, rights);
	return arena_adopt_str(a, &letters);
}

static void set_rights(struct import_rights *r, struct bytes identifier, acl_rights_t rights)
{
	if (rights != 0)
		(void)map_put(&r->entries, identifier, (void *)(uintptr_t)rights);
	else
		(void)map_take(&r->entries, identifier);
}

static void add_rights(struct import_rights *r, const char *identifier, acl_rights_t rights)
{
	set_rights(r, bytes_of(identifier), rights | import_rights_in(map_get(&r->entries, bytes_of(identifier))));
}

/* ---- names ---- */

/* The one spelling of a user in commands and comparisons. Roost adds the owner's domain to a name that has none. */
static const char *spell_grantee(struct import_user *u, struct arena *a, struct bytes name)
{
	const struct config *config = u->job->config;
	struct buffer spelled = { 0 }, complete = { 0 };

	names_stored_user(&u->names, name, &spelled);
	if (u->is_shared || user_name_domain(config, bytes_of(u->name)).n == 0 ||
	    !user_name_long(config, buffer_bytes(&spelled), &complete))
		return arena_adopt_str(a, &spelled);
	buffer_fini(&spelled);
	return arena_adopt_str(a, &complete);
}

static bool has_domain(struct bytes name)
{
	return bytes_find(name, '@') < name.n;
}

/* The name in Roost of a user who is not in the list. If the owner gets a domain, their colleagues get the same. */
static struct bytes name_of_unlisted(struct source_acl *acl, struct bytes old)
{
	const struct import_account *owner = acl->user->login;

	if (has_domain(old) || has_domain(bytes_of(owner->old_name)) || acl->user->job->is_shared)
		return old;
	return bytes_of(arena_printf(&acl->arena, "%.*s%.*s", BYTES_FMT(old),
	                             BYTES_FMT(user_name_domain(acl->user->job->config, bytes_of(owner->new_name)))));
}

/* NULL, after a report: Roost has no name for the user OLD. */
static const char *user_in_roost(struct source_acl *acl, struct bytes old)
{
	struct import_user *u = acl->user;
	const struct config *config = u->job->config;
	const char *listed = map_get(&u->job->new_names, old), *other;
	const char *name = spell_grantee(u, &acl->arena,
	                                 listed != NULL ? bytes_of(listed) : name_of_unlisted(acl, old));
	const struct bytes home = u->job->is_shared ? BYTES_NONE
	                                            : user_name_domain(config, bytes_of(u->login->new_name));

	if (name[0] == '\0' || user_name_is_acl_keyword(bytes_of(name))) {
		import_note(u, acl->folder,
		            "the rights of the user %s are left out, because no user can have that name", name);
		return NULL;
	}
	other = map_get(&u->job->old_names, user_name_short(config, bytes_of(name)));
	if (listed == NULL && other != NULL && !user_name_same(config, bytes_of(other), old)) {
		(void)fault_set(
			&u->why, FAULT_CLIENT,
			"the rights of %.*s are left out, because %s gets that name: add them to the file of --users",
			BYTES_FMT(old), other);
		import_problem(u, acl->folder);
		return NULL;
	}
	if (!u->is_shared && home.n > 0 && !has_domain(bytes_of(name))) {
		import_note(u, acl->folder, "the rights of %s are left out, because that name has no domain", name);
		return NULL;
	}
	if (!u->job->is_shared && !u->names.crosses_domains &&
	    !bytes_equal(home, user_name_domain(config, bytes_of(name))))
		import_note(
			u, acl->folder,
			"the rights of %s have no effect without `crossdomains: yes`, because that user is in another domain",
			name);
	return name;
}

static const char *identifier_in_roost(struct source_acl *acl, const struct source_entry *e)
{
	if (chars_have_control(e->name)) {
		import_note(acl->user, acl->folder,
		            "the rights of %.*s are left out, because that name has control characters",
		            BYTES_FMT(e->name));
		return NULL;
	}
	if (e->class == GRANTEE_USER)
		return user_in_roost(acl, e->name);
	return e->class <= GRANTEE_AUTHENTICATED ? "anyone"
	                                         : arena_printf(&acl->arena, "group:%.*s", BYTES_FMT(e->name));
}

/* ---- reading ---- */

static bool is_owner_at_source(const struct import_user *u, struct bytes name)
{
	const char *listed = map_get(&u->job->new_names, name);

	return !u->is_shared && (user_name_same(u->job->config, name, bytes_of(u->account->old_name)) ||
	                         bytes_equal_nocase_str(name, u->account->old_name) ||
	                         bytes_equal_nocase_str(bytes_of(listed), u->account->new_name));
}

/* An owner in Roost can always change the ACL, so a restriction would not hold. */
static void note_restricted_owner(const struct source_acl *acl, const struct source_entry *e)
{
	const acl_rights_t lacking = (e->is_denial ? e->rights : ~e->rights) & OWNERS_MAIL_RIGHTS;

	if (lacking != 0 && !acl->user->is_shared && !bytes_equal_nocase_str(e->name, "administrators"))
		import_note(acl->user, acl->folder,
		            "its owner is restricted at the source, but has all rights in Roost");
}

/* Dovecot writes $GROUP, !$GROUP and #GLOBAL by IMAP. Its files and Courier have user=NAME and group=NAME. */
static void add_source_entry(struct source_acl *acl, struct bytes identifier, struct bytes letters)
{
	struct cursor c = cursor_of(identifier);
	struct source_entry e = { .is_denial = cursor_take(&c, '-'), .class = GRANTEE_USER };
	bool is_role = false;

	e.is_global = cursor_take(&c, '#');
	e.is_denial |= e.is_global && cursor_take(&c, '-');
	/* Dovecot's files use this name for anyone. A server such as Cyrus means a login that Roost does not have. */
	if (!acl->user->job->source->has_keys && !e.is_denial && bytes_equal_nocase_str(cursor_rest(&c), "anonymous")) {
		import_note(acl->user, acl->folder,
		            "the rights of anonymous are left out, because Roost has no such login");
		return;
	}
	if (cursor_take_nocase(&c, BYTES_LIT("!$")) || cursor_take_nocase(&c, BYTES_LIT("group-override=")))
		e.class = GRANTEE_OVERRIDING_GROUP;
	else if (cursor_take(&c, '$') || cursor_take_nocase(&c, BYTES_LIT("group=")) ||
	         cursor_take_nocase(&c, BYTES_LIT("group:")))
		e.class = GRANTEE_GROUP;
	else if (words_have(BYTES_LIT("anyone anonymous"), cursor_rest(&c)))
		e.class = GRANTEE_ANYONE;
	else if (bytes_equal_str(cursor_rest(&c), "authenticated"))
		e.class = GRANTEE_AUTHENTICATED;
	else if (!cursor_take_nocase(&c, BYTES_LIT("user=")))
		is_role = words_have(BYTES_LIT("owner administrators"), cursor_rest(&c));
	e.name = e.class <= GRANTEE_AUTHENTICATED ? BYTES_NONE : arena_copy(&acl->arena, cursor_rest(&c));
	e.rights = acl_rights_foreign(NULL, letters, e.is_denial) & ~(e.is_denial ? CLOSING_MARK : 0);
	if (is_role || (e.class == GRANTEE_USER && is_owner_at_source(acl->user, e.name))) {
		note_restricted_owner(acl, &e);
		return;
	}
	for (size_t i = 0; e.is_global && i < acl->count; i++) {
		struct source_entry *local = &acl->entries[i];

		if (local->class == e.class && local->is_denial == e.is_denial && bytes_equal(local->name, e.name))
			*local = acl->entries[--acl->count];
	}
	acl->entries = arena_grow(&acl->arena, acl->entries, acl->count, &acl->cap, sizeof(e));
	acl->entries[acl->count++] = e;
}

static void take_source_acl(void *arg, uint64_t number, const struct imap_value *word)
{
	(void)number;
	for (const struct imap_value *v = imap_value_is(word, "ACL") ? imap_value_after(word, 2) : NULL;
	     v != NULL && v->next != NULL; v = v->next->next)
		add_source_entry(arg, v->text, v->next->text);
}

/* Append the letters of Dovecot's NAMES of rights, which spaces or commas separate. Other names mean nothing here. */
static void add_named_rights(struct buffer *letters, struct bytes names)
{
	static const struct {
		const char *name;
		char letter;
	} rights[] = { { "lookup", 'l' },        { "read", 'r' },    { "write-seen", 's' }, { "write", 'w' },
		       { "insert", 'i' },        { "post", 'p' },    { "create", 'k' },     { "delete", 'x' },
		       { "write-deleted", 't' }, { "expunge", 'e' }, { "admin", 'a' } };

	while (names.n > 0) {
		struct bytes words = bytes_cut(&names, ',');

		for (struct bytes name; words_next(&words, &name);) {
			for (size_t i = 0; i < sizeof(rights) / sizeof(rights[0]); i++) {
				if (bytes_equal_str(name, rights[i].name))
					buffer_add_u8(letters, (uint8_t)rights[i].letter);
			}
		}
	}
}

/* *LINE begins with a quote. A backslash escapes the next byte. */
static struct bytes cut_quoted_identifier(struct bytes *line, struct arena *a)
{
	struct cursor c = cursor_of(bytes_from(*line, 1));
	struct buffer identifier = { 0 };
	uint8_t byte;

	while (cursor_u8(&c, &byte) && byte != '"') {
		if (byte == '\\')
			(void)cursor_u8(&c, &byte);
		buffer_add_u8(&identifier, byte);
	}
	*line = cursor_rest(&c);
	return arena_adopt(a, &identifier);
}

/* A line is "IDENTIFIER [LETTERS] [:NAMED RIGHTS]". An identifier with spaces is quoted. */
static bool read_acl_file(struct source_acl *acl)
{
	struct buffer file = { 0 };
	const char *path = arena_printf(&acl->arena, "%s/" DOVECOT_ACL_FILE, acl->folder->path);
	const bool ok = import_files_table(acl->user, acl->folder,
	                                   bytes_starts(bytes_of(path), BYTES_LIT("./")) ? path + 2 : path,
	                                   MAX_ACL_FILE_BYTES, &file);

	for (struct bytes text = buffer_bytes(&file); text.n > 0;) {
		struct bytes line = bytes_trim(import_next_line(&text)), identifier, before_names, word;
		struct buffer letters = { 0 };

		if (line.n == 0 || line.p[0] == '#')
			continue;
		if (line.p[0] == '"')
			identifier = cut_quoted_identifier(&line, &acl->arena);
		else
			(void)words_next(&line, &identifier);
		before_names = bytes_cut(&line, ':');
		(void)words_next(&before_names, &word);
		buffer_add(&letters, word);
		add_named_rights(&letters, line);
		add_source_entry(acl, identifier, buffer_bytes(&letters));
		buffer_fini(&letters);
	}
	buffer_fini(&file);
	return ok;
}

/* ---- translating ---- */

/* In Dovecot, a user has the rights of those of their entries that have the highest rank. */
static unsigned rank_of(const struct source_entry *e)
{
	return e->class + (e->is_global ? GRANTEE_CLASSES : 0u);
}

/* The highest rank of a grant that applies to everybody. The grants below it have no effect. */
static unsigned lowest_effective_rank(const struct source_acl *acl)
{
	unsigned rank = 0;

	for (const struct source_entry *e = acl->entries; e < acl->entries + acl->count; e++) {
		if (!e->is_denial && e->class <= GRANTEE_AUTHENTICATED && rank_of(e) > rank)
			rank = rank_of(e);
	}
	return rank;
}

/* The rights that the grant E takes away from its grantees, although other entries may give them. */
static acl_rights_t replaced_rights(const struct source_acl *acl, const struct source_entry *e, unsigned lowest)
{
	acl_rights_t rights = 0;

	for (const struct source_entry *other = acl->entries; other < acl->entries + acl->count; other++) {
		const bool is_other_user = e->class == GRANTEE_USER && other->class == GRANTEE_USER &&
		                           !bytes_equal(e->name, other->name);

		if (!other->is_denial && !is_other_user && rank_of(other) >= lowest && rank_of(other) < rank_of(e))
			rights |= other->rights;
	}
	return rights & ~e->rights;
}

/* For a denial that cannot be stored: nobody whom it might concern gets its RIGHTS. */
static void withhold_rights(struct source_acl *acl, acl_rights_t rights, bool spares_users)
{
	struct map before = acl->result->entries;

	acl->result->entries = (struct map){ 0 };
	MAP_EACH (entry, &before) {
		const bool loses = entry.key.p[0] != '-' && (!spares_users || user_name_is_acl_keyword(entry.key));

		set_rights(acl->result, entry.key, import_rights_in(entry.value) & ~(loses ? rights : 0));
	}
	map_fini(&before);
}

static bool is_granted_to_a_user(const struct source_acl *acl, acl_rights_t rights)
{
	for (const struct source_entry *e = acl->entries; e < acl->entries + acl->count; e++) {
		if (e->class == GRANTEE_USER && !e->is_denial && (e->rights & rights) != 0)
			return true;
	}
	return false;
}

/* A denial in Roost also applies to the folder's owner, and overrides the entries of users. The result is NULL if E's
 * grantees can be denied these RIGHTS in a user's folder, and otherwise what the operator can do. */
static const char *remedy_for_denial(const struct source_acl *acl, const struct source_entry *e, acl_rights_t rights)
{
	if (e->class == GRANTEE_USER)
		return NULL;
	if (e->class <= GRANTEE_AUTHENTICATED)
		return "at the source, remove that entry and narrow the others";
	if (!e->is_denial && rank_of(e) == GRANTEE_GROUP && is_granted_to_a_user(acl, rights))
		return "at the source, replace that group's entry with the same entry for each member who has none";
	switch (acl->user->job->find_membership(acl->user, e->name)) {
	case IMPORT_NO_MEMBER:
		return NULL;
	case IMPORT_MEMBER:
		return "the owner is in that group, so at the source, replace its entry with the same entry for each other member";
	case IMPORT_GROUP_UNKNOWN:
		break;
	}
	return "run `roost group create` with all its members, or at the source, replace its entry with the same entry for each member";
}

/* REMEDY may be NULL. */
static void report_withheld(struct source_acl *acl, const struct source_entry *e, acl_rights_t rights,
                            const char *remedy)
{
	const char *text = arena_printf(&acl->arena,
	                                "others lose the rights %s, because Roost cannot deny them only to %.*s",
	                                import_rights_letters(&acl->arena, rights),
	                                BYTES_FMT(e->name.n > 0 ? e->name : BYTES_LIT("anyone")));

	if (remedy != NULL && !acl->user->is_switched)
		import_decision(acl->user, acl->folder, "%s: %s; then import again", text, remedy);
	else
		import_note(acl->user, acl->folder, "%s", text);
}

static void translate_entries(struct source_acl *acl, bool overrides)
{
	const unsigned lowest = overrides ? lowest_effective_rank(acl) : 0;
	acl_rights_t from_all = 0, from_groups = 0;

	for (const struct source_entry *e = acl->entries; e < acl->entries + acl->count; e++) {
		const acl_rights_t denied = e->is_denial ? e->rights : overrides ? replaced_rights(acl, e, lowest) : 0;
		const acl_rights_t granted = !e->is_denial && rank_of(e) >= lowest ? e->rights : 0;
		const char *who = granted != 0 || denied != 0 ? identifier_in_roost(acl, e) : NULL;
		const bool spares_users = who == NULL || (!e->is_denial && rank_of(e) == GRANTEE_GROUP);
		const char *remedy = NULL;

		if (who != NULL)
			add_rights(acl->result, who, granted);
		if (denied == 0)
			continue;
		if (who != NULL && overrides && !acl->user->is_shared)
			remedy = remedy_for_denial(acl, e, denied);
		if (who != NULL && remedy == NULL) {
			add_rights(acl->result, arena_printf(&acl->arena, "-%s", who), denied);
			continue;
		}
		*(spares_users ? &from_groups : &from_all) |= denied;
		report_withheld(acl, e, denied, remedy);
	}
	withhold_rights(acl, from_groups, true);
	withhold_rights(acl, from_all, false);
}

/* A source without ACLs does not show who may write. */
static void grant_to_readers(struct source_acl *acl)
{
	const struct import_share *share = acl->user->account->share;

	for (const struct share_reader *r = share->readers; r < share->readers + share->reader_count; r++) {
		const char *who = spell_grantee(acl->user, &acl->arena, bytes_of(r->account->new_name));

		add_rights(acl->result, who, r->rights != 0 ? r->rights : ACL_LOOKUP | ACL_READ | ACL_SEEN);
		if (!r->account->is_switched)
			(void)map_put(&acl->result->unswitched, bytes_of(who), acl->user);
	}
	acl->result->is_partial = true;
	import_note(acl->user, acl->folder,
	            "none of these users can read its ACL, so each of them gets %s, and nobody else",
	            share->readers[0].rights != 0 ? "the rights that they have at the source" : "the right to read");
}

static bool read_imap_acl(struct source_acl *acl)
{
	struct import_user *u = acl->user;
	const struct import_share *share = u->account->share;

	if (share != NULL && (share->readers[0].rights & ACL_ADMIN) == 0) {
		grant_to_readers(acl);
		return true;
	}
	acl->result->is_partial = true;
	if (!import_offers(u, "ACL"))
		return true;
	import_link_begin(&u->source, "GETACL");
	import_link_add(&u->source, bytes_of(acl->folder->source));
	if (import_ask(u, take_source_acl, acl, &u->why)) {
		acl->result->is_partial = false;
		/* Only Dovecot lists these letters in this order. */
		translate_entries(acl, import_offers(u, "RIGHTS=texk"));
	} else if (u->source.asker != NULL) {
		import_unread_setting(u, acl->folder, "GETACL");
	}
	return u->source.asker != NULL;
}

bool import_rights_of_source(struct import_user *u, const struct import_folder *f, struct import_rights *rights_r)
{
	struct source_acl acl = { .user = u, .folder = f, .result = rights_r };
	bool ok = true;

	acl.cap = 1;
	acl.entries = arena_array(&acl.arena, acl.cap, sizeof(*acl.entries));
	if (!u->job->source->has_keys) {
		ok = read_imap_acl(&acl);
	} else if (!u->job->is_mbox && f->path != NULL) {
		ok = read_acl_file(&acl);
		translate_entries(&acl, true);
		/* An export has no such files, and so no opinion. */
		rights_r->is_partial = acl.count == 0;
	} else {
		rights_r->is_partial = true;
	}
	arena_fini(&acl.arena);
	return ok;
}

static void take_present_acl(void *arg, uint64_t number, const struct imap_value *word)
{
	struct source_acl *acl = arg;
	struct import_user *u = acl->user;

	(void)number;
	for (const struct imap_value *v = imap_value_is(word, "ACL") ? imap_value_after(word, 2) : NULL;
	     v != NULL && v->next != NULL; v = v->next->next) {
		const bool is_denial = bytes_starts(v->text, BYTES_LIT("-"));
		const struct bytes name = bytes_from(v->text, is_denial);
		const char *who = user_name_is_acl_keyword(name) ? arena_str(&acl->arena, name)
		                                                 : spell_grantee(u, &acl->arena, name);
		const acl_rights_t rights = acl_rights_foreign(NULL, v->next->text, false);

		if (u->is_shared || !user_name_same(u->job->config, name, bytes_of(u->name)))
			add_rights(acl->result, arena_printf(&acl->arena, "%s%s", is_denial ? "-" : "", who),
			           is_denial ? import_closing_strip(rights) : rights);
	}
}

bool import_rights_here(struct import_user *u, const struct import_folder *f, struct import_rights *rights_r)
{
	struct source_acl acl = { .user = u, .folder = f, .result = rights_r };
	bool ok;

	import_link_begin(&u->own, "GETACL");
	import_link_add(&u->own, bytes_of(f->target));
	ok = import_link_run(&u->own, take_present_acl, &acl, &u->why);
	arena_fini(&acl.arena);
	return ok;
}
