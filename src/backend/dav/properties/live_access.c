/* live_access.c - the properties of access control (RFC 3744, 5397), which show IMAP's rights as privileges. */
#include "dav_report.h"

#define RIGHTS_OF_SCHEDULING (COLLECTION_INVITE | COLLECTION_REPLY | COLLECTION_FREE_BUSY)

enum privilege_scope { SCOPE_ALL, SCOPE_CALENDARS, SCOPE_INBOX, SCOPE_OUTBOX };

/* A tree in preorder. Every guest may store properties of their own, but D:write-properties is not reported for that:
 * Thunderbird would consider the collection writable. */
static const struct privilege {
	unsigned depth;
	const char *tag, *description;
	acl_rights_t rights;
	enum privilege_scope scope;
} dav_privileges[] = {
	{ 0, "D:all", "Everything", ACL_READ | RIGHTS_OF_WRITE | ACL_ADMIN, SCOPE_ALL },
	{ 1, "D:read", "Read", ACL_READ, SCOPE_ALL },
	{ 2, "D:read-current-user-privilege-set", "Read one's own privileges", ACL_READ, SCOPE_ALL },
	{ 2, "C:read-free-busy", "Read busy times", COLLECTION_FREE_BUSY, SCOPE_CALENDARS },
	{ 1, "D:write", "Write", RIGHTS_OF_WRITE, SCOPE_ALL },
	{ 2, "D:write-properties", "Change properties", ACL_WRITE, SCOPE_ALL },
	{ 2, "D:write-content", "Change resources", ACL_INSERT, SCOPE_ALL },
	{ 2, "D:bind", "Add members", ACL_INSERT, SCOPE_ALL },
	{ 2, "D:unbind", "Remove members", RIGHTS_OF_UNBIND, SCOPE_ALL },
	{ 1, "D:read-acl", "Read the access control list", ACL_ADMIN, SCOPE_ALL },
	{ 1, "D:write-acl", "Change the access control list", ACL_ADMIN, SCOPE_ALL },
	{ 1, "C:schedule-deliver", "Deliver scheduling messages", RIGHTS_OF_SCHEDULING, SCOPE_INBOX },
	{ 2, "C:schedule-deliver-invite", "Deliver invitations", COLLECTION_INVITE, SCOPE_INBOX },
	{ 2, "C:schedule-deliver-reply", "Deliver replies", COLLECTION_REPLY, SCOPE_INBOX },
	{ 2, "C:schedule-query-freebusy", "Ask for busy times", COLLECTION_FREE_BUSY, SCOPE_INBOX },
	{ 1, "C:schedule-send", "Send scheduling messages", RIGHTS_OF_SCHEDULING, SCOPE_OUTBOX },
	{ 2, "C:schedule-send-invite", "Send invitations", COLLECTION_INVITE, SCOPE_OUTBOX },
	{ 2, "C:schedule-send-reply", "Send replies", COLLECTION_REPLY, SCOPE_OUTBOX },
	{ 2, "C:schedule-send-freebusy", "Send requests for busy times", COLLECTION_FREE_BUSY, SCOPE_OUTBOX },
	{ 0 },
};

static bool privilege_applies(const struct privilege *p, const struct collection *c)
{
	return p->scope == SCOPE_ALL || (p->scope == SCOPE_CALENDARS && c->type == MAILBOX_CALENDAR) ||
	       (p->scope == SCOPE_INBOX && c->role == COLLECTION_INBOX) ||
	       (p->scope == SCOPE_OUTBOX && c->role == COLLECTION_OUTBOX);
}

acl_rights_t dav_rights_of_privilege(const struct xml_node *privilege)
{
	const char *prefix = privilege != NULL ? dav_prefix_of(privilege->ns) : NULL;

	for (const struct privilege *p = dav_privileges; prefix != NULL && p->tag != NULL; p++) {
		const struct bytes tag = bytes_of(p->tag);
		const size_t colon = bytes_find(tag, ':');

		if (bytes_equal_str(bytes_sub(tag, 0, colon), prefix) &&
		    bytes_equal_str(bytes_from(tag, colon + 1), privilege->name))
			return p->rights;
	}
	return 0;
}

static void add_privileges(struct buffer *to, const struct collection *c, acl_rights_t rights)
{
	for (const struct privilege *p = dav_privileges; p->tag != NULL; p++)
		if (privilege_applies(p, c) && (rights & p->rights) == p->rights)
			buffer_addf(to, "<D:privilege><%s/></D:privilege>", p->tag);
}

static unsigned get_own_privileges(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct collection *c = ((const struct dav_subject *)subject)->collection;
	const bool includes_free_busy = dav_may_read(c) && c->role == COLLECTION_PLAIN;

	add_privileges(to, c, c->rights | (includes_free_busy ? COLLECTION_FREE_BUSY : 0));
	return DAV_FOUND;
}

static unsigned get_supported_privileges(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;
	unsigned open = 0;

	for (const struct privilege *p = dav_privileges;; p++) {
		if (!privilege_applies(p, s->collection))
			continue;
		for (; open > p->depth; open--)
			dav_end_tag(to, "D:supported-privilege");
		if (p->tag == NULL)
			return DAV_FOUND;
		buffer_addf(to,
		            "<D:supported-privilege><D:privilege><%s/></D:privilege>"
		            "<D:description xml:lang=\"en\">%s</D:description>",
		            p->tag, p->description);
		open++;
	}
}

/* ---- the ACL ---- */

struct bytes dav_owner_of(const struct dav_subject *s)
{
	struct buffer owner = { 0 }, decoded = { 0 };
	struct bytes copy;

	names_owner(&s->request->task->user.names, s->collection->mailbox.name, &owner);
	copy = arena_copy(s->request->arena, names_decode_user(buffer_bytes(&owner), &decoded));
	buffer_fini(&owner);
	buffer_fini(&decoded);
	return copy;
}

static void add_ace(struct buffer *to, const struct dav_subject *s, struct bytes identifier, acl_rights_t rights,
                    const char *tag, bool is_protected)
{
	struct dav_request *r = s->request;

	buffer_add_str(to, "<D:ace><D:principal>");
	if (bytes_equal_str(identifier, "anyone"))
		buffer_add_str(to, "<D:authenticated/>");
	else
		dav_add_href(to, dav_principal_href(identifier, r->arena), BYTES_NONE);
	buffer_addf(to, "</D:principal><%s>", tag);
	add_privileges(to, s->collection, rights);
	dav_end_tag(to, tag);
	if (is_protected)
		buffer_add_str(to, "<D:protected/>");
	if (s->resource != NULL) {
		buffer_add_str(to, "<D:inherited>");
		dav_add_href(to, r->head.target.href, BYTES_NONE);
		dav_end_tag(to, "D:inherited");
	}
	dav_end_tag(to, "D:ace");
}

static bool gives_privileges(const struct collection *c, acl_rights_t rights)
{
	for (const struct privilege *p = dav_privileges; p->tag != NULL; p++)
		if (privilege_applies(p, c) && (rights & p->rights) == p->rights)
			return true;
	return false;
}

static void add_guests_aces(struct buffer *to, const struct dav_subject *s, bool are_denials)
{
	const struct collection *c = s->collection;
	struct bytes acl = c->mailbox.acl, identifier;
	acl_rights_t rights;

	while (acl_next(&acl, &identifier, &rights)) {
		if (bytes_starts(identifier, BYTES_LIT("-")) != are_denials || !gives_privileges(c, rights))
			continue;
		identifier = bytes_from(identifier, are_denials ? 1 : 0);
		if (!names_is_owner(&s->request->task->user.names, c->mailbox.name, identifier))
			add_ace(to, s, identifier, rights, are_denials ? "D:deny" : "D:grant", false);
	}
}

/* The first entry that matches decides, so the owner comes first, and denials come before grants. */
static unsigned get_access_list(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;

	if ((s->collection->rights & ACL_ADMIN) == 0)
		return 403;
	if (dav_owner_of(s).n > 0)
		add_ace(to, s, dav_owner_of(s), ACL_ALL | ACL_DIGITS, "D:grant", true);
	add_guests_aces(to, s, true);
	add_guests_aces(to, s, false);
	return DAV_FOUND;
}

static unsigned get_acl_restrictions(void *subject, const struct xml_node *asked, struct buffer *to)
{
	buffer_add_str(to, "<D:no-invert/><D:deny-before-grant/>");
	return DAV_FOUND;
}

static unsigned get_inherited_acls(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return DAV_FOUND;
}

/* ---- principals ---- */

static unsigned get_owner_principal(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct bytes owner = dav_owner_of(subject);

	return owner.n > 0 ? dav_add_principal(to, owner, asked) : DAV_FOUND;
}

static unsigned get_current_principal(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;

	return dav_add_principal(to, s->request->task->user.names.user, asked);
}

static unsigned get_principal_collections(void *subject, const struct xml_node *asked, struct buffer *to)
{
	dav_add_href(to, BYTES_LIT(DAV_PRINCIPALS), BYTES_NONE);
	return DAV_FOUND;
}

const struct dav_property dav_access_properties[] = {
	{ NS_DAV, "owner", get_owner_principal, 0 },
	{ NS_DAV, "current-user-principal", get_current_principal, 0 },
	{ NS_DAV, "principal-collection-set", get_principal_collections, 0 },
	{ NS_DAV, "current-user-privilege-set", get_own_privileges, 0 },
	{ NS_DAV, "supported-privilege-set", get_supported_privileges, 0 },
	{ NS_DAV, "acl", get_access_list, 0 },
	{ NS_DAV, "acl-restrictions", get_acl_restrictions, 0 },
	{ NS_DAV, "inherited-acl-set", get_inherited_acls, 0 },
	{ 0 },
};
