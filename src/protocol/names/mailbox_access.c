/* mailbox_access.c - the table of rights. */
#include "mailbox_access.h"

#include "imap_flags.h"

/* Each of these rights lets a user know that the mailbox exists, as MYRIGHTS has it. */
#define KNOWS (ACL_LOOKUP | ACL_READ | ACL_INSERT | ACL_CREATE | ACL_DELETE_MAILBOX | ACL_ADMIN)
/* RFC 5464 section 3.3: one of these beside ACL_LOOKUP. */
#define ANNOTATES (ACL_READ | ACL_SEEN | ACL_WRITE | ACL_INSERT | ACL_POST)

static const struct action_rule {
	acl_rights_t all, any; /* the user needs all of ALL, and one of ANY unless it is 0 */
	const char *denial;
	bool is_known; /* a denial reveals nothing: the user has the mailbox open, or has not named it */
} action_rules[] = {
	[MAY_LIST] = { ACL_LOOKUP, 0, "you may not list it", false },
	[MAY_KNOW] = { 0, KNOWS, "you may not list it", false },
	[MAY_READ] = { ACL_READ, 0, "you may not read it", false },
	[MAY_LIST_AND_READ] = { ACL_LOOKUP | ACL_READ, 0, "you may not read it", false },
	[MAY_READ_QUOTA] = { ACL_READ, 0, "you may not read it", false }, /* RFC 9208 section 4.1 */
	[MAY_USE_METADATA] = { ACL_LOOKUP, ANNOTATES, "you may not see its entries", false },
	[MAY_INSERT] = { ACL_INSERT, 0, "you may not add to it", false },
	[MAY_POST] = { ACL_POST, 0, "you may not post to it", false },
	[MAY_FILE] = { 0, ACL_POST | ACL_INSERT, "the user has neither the right p nor i", true },
	[MAY_EXPUNGE] = { ACL_EXPUNGE, 0, "you may not expunge here", true },
	[MAY_TAKE] = { ACL_DELETE | ACL_EXPUNGE, 0, "you may not take messages from here", true },
	[MAY_CREATE_BELOW] = { ACL_CREATE, 0, "you may not create it", true },
	[MAY_DELETE] = { ACL_DELETE_MAILBOX, 0, "you may not delete it", false },
	[MAY_RENAME] = { ACL_DELETE_MAILBOX, 0, "you may not rename it", false },
	/* Not in the RFC: an owner always has ACL_ADMIN, so a user who becomes the owner can get all rights. */
	[MAY_GIVE] = { ACL_DELETE_MAILBOX | ACL_ADMIN, 0, "only who administers a mailbox may give it another owner",
	               false },
	[MAY_ADMINISTER] = { ACL_ADMIN, 0, "you may not administer it", false },
};

bool access_grants(enum mailbox_action action, acl_rights_t rights)
{
	const struct action_rule *r = &action_rules[action];

	return (rights & r->all) == r->all && (r->any == 0 || (rights & r->any) != 0);
}

enum access_verdict access_decide(enum mailbox_action action, acl_rights_t rights)
{
	if (access_grants(action, rights))
		return ACCESS_ALLOWED;
	return (rights & ACL_LOOKUP) != 0 || action_rules[action].is_known ? ACCESS_DENIED : ACCESS_HIDDEN;
}

const char *access_refusal(enum mailbox_action action, enum access_verdict verdict)
{
	if (verdict == ACCESS_DENIED)
		return action_rules[action].denial;
	return action == MAY_READ_QUOTA ? "no such quota root" : "no such mailbox";
}

bool access_sets_entry(struct bytes name, acl_rights_t rights)
{
	return (!bytes_starts(name, BYTES_LIT("/shared")) || (rights & ACL_WRITE) != 0) &&
	       (!bytes_equal_str(name, METADATA_FOLDER_SCRIPT) || (rights & ACL_ADMIN) != 0);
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
