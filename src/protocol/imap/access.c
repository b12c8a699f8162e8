/* access.c - the table of rights. */
#include "access.h"

#include "imap_flags.h"

#define L ACL_LOOKUP
#define R ACL_READ
/* Rights of which each alone lets a user know that the mailbox is there, as MYRIGHTS has it. */
#define KNOWS (ACL_LOOKUP | ACL_READ | ACL_INSERT | ACL_CREATE | ACL_DELETE_MAILBOX | ACL_ADMIN)
/* RFC 5464 section 3.3: one of these beside ACL_LOOKUP. */
#define ANNOTATES (ACL_READ | ACL_SEEN | ACL_WRITE | ACL_INSERT | ACL_POST)

struct rule {
	enum imap_verb verb;
	enum access_part part;
	acl_rights_t all, any; /* all of the one; one of the other, unless it is 0 */
	const char *text;      /* for who may know that the mailbox is there */
};

static const struct rule rules[] = {
	/* RFC 4314 section 4 */
	{ IMAP_SELECT, ACCESS_NAMED, R, 0, "you may not read it" },
	{ IMAP_EXAMINE, ACCESS_NAMED, R, 0, "you may not read it" },
	{ IMAP_STATUS, ACCESS_NAMED, R, 0, "you may not read it" },
	{ IMAP_LIST, ACCESS_FOUND, L, 0, "" },
	{ IMAP_CREATE, ACCESS_PARENT, ACL_CREATE, 0, "you may not create it" },
	{ IMAP_DELETE, ACCESS_NAMED, ACL_DELETE_MAILBOX, 0, "you may not delete it" },
	{ IMAP_RENAME, ACCESS_NAMED, ACL_DELETE_MAILBOX, 0, "you may not rename it" },
	{ IMAP_RENAME, ACCESS_PARENT, ACL_CREATE, 0, "you may not create it" },
	/* Not in the RFC: an owner always has ACL_ADMIN, so who makes himself the owner gets all rights to what is in
	   it. */
	{ IMAP_RENAME, ACCESS_GIVEN, ACL_DELETE_MAILBOX | ACL_ADMIN, 0,
	  "only who administers a mailbox may give it another owner" },
	{ IMAP_APPEND, ACCESS_TARGET, ACL_INSERT, 0, "you may not add to it" },
	{ IMAP_COPY, ACCESS_TARGET, ACL_INSERT, 0, "you may not add to it" },
	{ IMAP_MOVE, ACCESS_TARGET, ACL_INSERT, 0, "you may not add to it" },
	{ IMAP_MOVE, ACCESS_SELECTED, ACL_DELETE | ACL_EXPUNGE, 0, "you may not take messages from here" },
	{ IMAP_EXPUNGE, ACCESS_SELECTED, ACL_EXPUNGE, 0, "you may not expunge here" },
	{ IMAP_CLOSE, ACCESS_SELECTED, ACL_EXPUNGE, 0, "" }, /* without it nothing is expunged */
	{ IMAP_GETACL, ACCESS_NAMED, ACL_ADMIN, 0, "you may not administer it" },
	{ IMAP_SETACL, ACCESS_NAMED, ACL_ADMIN, 0, "you may not administer it" },
	{ IMAP_DELETEACL, ACCESS_NAMED, ACL_ADMIN, 0, "you may not administer it" },
	{ IMAP_LISTRIGHTS, ACCESS_NAMED, ACL_ADMIN, 0, "you may not administer it" },
	{ IMAP_MYRIGHTS, ACCESS_NAMED, 0, KNOWS, "" },
	/* RFC 8508 section 3: as APPEND, STORE and EXPUNGE */
	{ IMAP_REPLACE, ACCESS_TARGET, ACL_INSERT, 0, "you may not add to it" },
	{ IMAP_REPLACE, ACCESS_SELECTED, ACL_DELETE | ACL_EXPUNGE, 0, "you may not take messages from here" },
	/* RFC 9208 section 4.1 */
	{ IMAP_GETQUOTA, ACCESS_NAMED, R, 0, "you may not read it" },
	{ IMAP_GETQUOTAROOT, ACCESS_NAMED, R, 0, "you may not read it" },
	/* RFC 5464 section 3.3 */
	{ IMAP_GETMETADATA, ACCESS_NAMED, L, ANNOTATES, "you may not see its entries" },
	{ IMAP_SETMETADATA, ACCESS_NAMED, L, ANNOTATES, "you may not see its entries" },
	{ IMAP_GETANNOTATION, ACCESS_NAMED, L, ANNOTATES, "you may not see its entries" },
	{ IMAP_SETANNOTATION, ACCESS_NAMED, L, ANNOTATES, "you may not see its entries" },
	/* RFC 4467 section 7: a URL is good for what its user may read; his own key is anybody's to change who knows
	   the mailbox. */
	{ IMAP_GENURLAUTH, ACCESS_NAMED, R, 0, "you may not read it" },
	{ IMAP_URLFETCH, ACCESS_NAMED, R, 0, "you may not read it" },
	{ IMAP_RESETKEY, ACCESS_NAMED, 0, KNOWS, "" },
	/* RFC 7377 section 2.2 */
	{ IMAP_ESEARCH, ACCESS_NAMED, R, 0, "" },
	{ IMAP_ESEARCH, ACCESS_FOUND, L | R, 0, "" },
	/* RFC 5465 section 5: without ACL_READ only of the name and subscriptions */
	{ IMAP_NOTIFY, ACCESS_NAMED, L | R, 0, "" },
	{ IMAP_NOTIFY, ACCESS_FOUND, L, 0, "" },
};

static const struct rule *rule_of(enum imap_verb verb, enum access_part part)
{
	for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
		if (rules[i].verb == verb && rules[i].part == part)
			return &rules[i];
	}
	return NULL;
}

bool access_allows(enum imap_verb verb, enum access_part part, acl_rights_t rights, struct access_answer *no_r)
{
	const struct rule *r = rule_of(verb, part);
	/* Of these the user knows, or is told nothing by their names. */
	bool is_known = (rights & ACL_LOOKUP) != 0 || part == ACCESS_PARENT || part == ACCESS_SELECTED;

	if (r != NULL && (rights & r->all) == r->all && (r->any == 0 || (rights & r->any) != 0))
		return true;
	if (no_r != NULL && is_known)
		*no_r = (struct access_answer){ "NOPERM", r != NULL ? r->text : "you may not do that" };
	else if (no_r != NULL && part == ACCESS_TARGET)
		*no_r = (struct access_answer){ "TRYCREATE", "no such mailbox" };
	else if (no_r != NULL)
		*no_r = (struct access_answer){ "NONEXISTENT",
			                        verb == IMAP_GETQUOTA ? "no such quota root" : "no such mailbox" };
	return false;
}

bool access_hides(enum imap_verb verb, acl_rights_t rights)
{
	return (rights & ACL_LOOKUP) == 0 && !access_allows(verb, ACCESS_NAMED, rights, NULL) &&
	       !access_allows(verb, ACCESS_TARGET, rights, NULL);
}

uint32_t access_flags(acl_rights_t rights)
{
	return ((rights & ACL_WRITE) != 0 ? IMAP_FLAG_ANSWERED | IMAP_FLAG_FLAGGED | IMAP_FLAG_DRAFT : 0u) |
	       ((rights & ACL_SEEN) != 0 ? IMAP_FLAG_SEEN : 0u) | ((rights & ACL_DELETE) != 0 ? IMAP_FLAG_DELETED : 0u);
}

bool access_changes(acl_rights_t rights)
{
	return (rights & (ACL_WRITE | ACL_SEEN | ACL_DELETE | ACL_EXPUNGE | ACL_INSERT | ACL_ANNOTATE)) != 0;
}

void access_write_elsewhere(struct buffer *to, struct bytes external, struct bytes server)
{
	buffer_add_str(to, "a mailbox below it is on another server");
	if (external.n > 0)
		buffer_addf(to, ": %.*s on %.*s", BYTES_FMT(external), BYTES_FMT(server));
}
