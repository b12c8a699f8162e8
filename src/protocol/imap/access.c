/* access.c - the action of each command. */
#include "access.h"

struct rule {
	enum imap_verb verb;
	enum access_part part;
	enum mailbox_action action;
};

static const struct rule rules[] = {
	/* RFC 4314 section 4 */
	{ IMAP_SELECT, ACCESS_NAMED, MAY_READ },
	{ IMAP_EXAMINE, ACCESS_NAMED, MAY_READ },
	{ IMAP_STATUS, ACCESS_NAMED, MAY_READ },
	{ IMAP_LIST, ACCESS_FOUND, MAY_LIST },
	{ IMAP_CREATE, ACCESS_PARENT, MAY_CREATE_BELOW },
	{ IMAP_DELETE, ACCESS_NAMED, MAY_DELETE },
	{ IMAP_RENAME, ACCESS_NAMED, MAY_RENAME },
	{ IMAP_RENAME, ACCESS_PARENT, MAY_CREATE_BELOW },
	{ IMAP_RENAME, ACCESS_GIVEN, MAY_GIVE },
	{ IMAP_APPEND, ACCESS_TARGET, MAY_INSERT },
	{ IMAP_COPY, ACCESS_TARGET, MAY_INSERT },
	{ IMAP_MOVE, ACCESS_TARGET, MAY_INSERT },
	{ IMAP_MOVE, ACCESS_SELECTED, MAY_TAKE },
	{ IMAP_EXPUNGE, ACCESS_SELECTED, MAY_EXPUNGE },
	{ IMAP_CLOSE, ACCESS_SELECTED, MAY_EXPUNGE }, /* without it nothing is expunged */
	{ IMAP_GETACL, ACCESS_NAMED, MAY_ADMINISTER },
	{ IMAP_SETACL, ACCESS_NAMED, MAY_ADMINISTER },
	{ IMAP_DELETEACL, ACCESS_NAMED, MAY_ADMINISTER },
	{ IMAP_LISTRIGHTS, ACCESS_NAMED, MAY_ADMINISTER },
	{ IMAP_MYRIGHTS, ACCESS_NAMED, MAY_KNOW },
	/* RFC 8508 section 3: as APPEND, STORE and EXPUNGE */
	{ IMAP_REPLACE, ACCESS_TARGET, MAY_INSERT },
	{ IMAP_REPLACE, ACCESS_SELECTED, MAY_TAKE },
	/* RFC 9208 section 4.1 */
	{ IMAP_GETQUOTA, ACCESS_NAMED, MAY_READ_QUOTA },
	{ IMAP_GETQUOTAROOT, ACCESS_NAMED, MAY_READ },
	/* RFC 5464 section 3.3 */
	{ IMAP_GETMETADATA, ACCESS_NAMED, MAY_USE_METADATA },
	{ IMAP_SETMETADATA, ACCESS_NAMED, MAY_USE_METADATA },
	{ IMAP_GETANNOTATION, ACCESS_NAMED, MAY_USE_METADATA },
	{ IMAP_SETANNOTATION, ACCESS_NAMED, MAY_USE_METADATA },
	/* RFC 4467 section 7: a URL is good for what its user may read; his own key is anybody's to change who knows
	   the mailbox. */
	{ IMAP_GENURLAUTH, ACCESS_NAMED, MAY_READ },
	{ IMAP_URLFETCH, ACCESS_NAMED, MAY_READ },
	{ IMAP_RESETKEY, ACCESS_NAMED, MAY_KNOW },
	/* RFC 7377 section 2.2 */
	{ IMAP_ESEARCH, ACCESS_NAMED, MAY_READ },
	{ IMAP_ESEARCH, ACCESS_FOUND, MAY_LIST_AND_READ },
	/* RFC 5465 section 5: without ACL_READ only of the name and subscriptions */
	{ IMAP_NOTIFY, ACCESS_NAMED, MAY_LIST_AND_READ },
	{ IMAP_NOTIFY, ACCESS_FOUND, MAY_LIST },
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
	const enum access_verdict verdict = r != NULL ? access_decide(r->action, rights) : ACCESS_HIDDEN;

	if (verdict == ACCESS_ALLOWED || no_r == NULL)
		return verdict == ACCESS_ALLOWED;
	if (r == NULL && ((rights & ACL_LOOKUP) != 0 || part == ACCESS_PARENT || part == ACCESS_SELECTED))
		*no_r = (struct access_answer){ "NOPERM", "you may not do that" };
	else if (verdict == ACCESS_DENIED)
		*no_r = (struct access_answer){ "NOPERM", access_refusal(r->action, verdict) };
	else
		*no_r = (struct access_answer){ part == ACCESS_TARGET ? "TRYCREATE" : "NONEXISTENT",
			                        access_refusal(r != NULL ? r->action : MAY_READ, verdict) };
	return false;
}

bool access_hides(enum imap_verb verb, acl_rights_t rights)
{
	return (rights & ACL_LOOKUP) == 0 && !access_allows(verb, ACCESS_NAMED, rights, NULL) &&
	       !access_allows(verb, ACCESS_TARGET, rights, NULL);
}

struct access_answer access_dump_refusal(const struct names *n)
{
	return n->is_admin || n->is_domain_admin
	               ? (struct access_answer){ "CANNOT", "use roost export, or XFER to move mailboxes" }
	               : (struct access_answer){ "NOPERM", "only administrators may do that" };
}
