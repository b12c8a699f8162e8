/* share_methods.c - the ACL method (RFC 3744 section 8.1), and the requests and properties by which Apple's clients
 * share and publish. A share needs no acceptance, so there are no notifications. */
#include "arena_grow.h"
#include "dav_handlers.h"
#include "dav_subject.h"
#include "own_address.h"
#include "registry.h"
#include "sharing.h"
#include "user_name.h"

static const struct call_place sharing_place = { 0, 0 };

/* ---- ACL ---- */

static bool read_ace_principal(struct dav_request *r, const struct xml_node *ace, struct bytes *identifier_r)
{
	const struct xml_node *principal = xml_child(ace, NS_DAV, "principal");
	struct bytes name, rest;
	struct mail_error e;

	if (xml_child(ace, NS_DAV, "invert") != NULL)
		return dav_fail(r, 403, "<D:no-invert/>", "a principal cannot be inverted");
	*identifier_r = BYTES_LIT("anyone");
	if (xml_child(principal, NS_DAV, "authenticated") != NULL)
		return true;
	*identifier_r = dav_owner_of(&(struct dav_subject){ .request = r, .collection = &r->collection });
	if (xml_child(xml_child(principal, NS_DAV, "property"), NS_DAV, "owner") != NULL)
		return true;
	if (!dav_principal_parse(xml_text(xml_child(principal, NS_DAV, "href")), r->arena, &name, &rest) || rest.n > 0)
		return dav_fail(r, 403, "<D:allowed-principal/>", "a principal is a user, a group or D:authenticated");
	*identifier_r = name;
	if (acl_get(r->collection.mailbox.acl, name) != 0 || collection_find_sharee(r->task, name, identifier_r, &e))
		return true;
	return e.code == MAIL_CANNOT ? dav_fail(r, 403, "<D:recognized-principal/>", "%s", e.why.what)
	                             : dav_fail_with(r, &e);
}

/* These have no right of their own, so granting one alone would give much more than it says. */
static bool is_implied_privilege(const struct xml_node *n)
{
	return xml_is(n, NS_DAV, "read-acl") || xml_is(n, NS_DAV, "read-current-user-privilege-set");
}

/* A denial always wins here, so an ACL in which a grant precedes it would mean something else. */
static bool add_ace_entry(struct dav_request *r, const struct xml_node *ace, bool *has_granted, struct bytes *entries)
{
	const struct xml_node *denial = xml_child(ace, NS_DAV, "deny");
	const struct xml_node *p = xml_child(denial != NULL ? denial : xml_child(ace, NS_DAV, "grant"), NS_DAV,
	                                     "privilege");
	struct buffer changed = { 0 };
	struct bytes identifier;
	acl_rights_t rights = 0, implied = 0;

	if (p == NULL)
		return dav_fail(r, 400, NULL, "each D:ace must grant or deny a privilege");
	if (!read_ace_principal(r, ace, &identifier))
		return false;
	for (; p != NULL; p = xml_next_like(p)) {
		if (dav_rights_of_privilege(p->first) == 0)
			return dav_fail(r, 403, "<D:not-supported-privilege/>", "a privilege is not supported");
		*(denial == NULL && is_implied_privilege(p->first) ? &implied
		                                                   : &rights) |= dav_rights_of_privilege(p->first);
	}
	if (names_is_owner(&r->task->user.names, r->collection.mailbox.name, identifier))
		return denial == NULL ||
		       dav_fail(r, 403, "<D:no-protected-ace-conflict/>", "the owner has all privileges");
	if ((implied & ~rights) != 0)
		return dav_fail(r, 403, "<D:not-supported-privilege/>",
		                "read-acl needs write-acl, and read-current-user-privilege-set needs read");
	if (denial != NULL && *has_granted)
		return dav_fail(r, 403, "<D:deny-before-grant/>", "denials must come before grants");
	*has_granted = denial == NULL;
	if ((rights & ACL_READ) != 0)
		rights |= COLLECTION_READ;
	if (denial != NULL)
		identifier = bytes_of(arena_printf(r->arena, "-%.*s", BYTES_FMT(identifier)));
	acl_set(&changed, *entries, identifier, rights | acl_get(*entries, identifier));
	*entries = arena_adopt(r->arena, &changed);
	return true;
}

bool dav_acl(struct dav_request *r)
{
	const struct operation_id operation = call_operation(r->call, sharing_place);
	const struct collection *c = &r->collection;
	const struct bytes owner = dav_owner_of(&(struct dav_subject){ .request = r, .collection = c });
	struct bytes entries = BYTES_NONE;
	const struct xml_node *root;
	struct buffer first = { 0 };
	bool has_granted = false;
	struct mail_error e;
	size_t count = 0;

	if (r->head.target.level != DAV_COLLECTION)
		return dav_fail(r, 403, "<D:no-inherited-ace-conflict/>", "only a collection has an ACL of its own");
	if (!dav_require(r, c, ACL_ADMIN, "D:write-acl") || !dav_read_xml(r, &root))
		return false;
	if (!xml_is(root, NS_DAV, "acl"))
		return dav_fail(r, 400, NULL, "the body must be a D:acl");
	if (owner.n > 0) {
		acl_set(&first, BYTES_NONE, owner, acl_get(c->mailbox.acl, owner));
		entries = arena_adopt(r->arena, &first);
	}
	for (const struct xml_node *ace = xml_child(root, NS_DAV, "ace"); ace != NULL; ace = xml_next_like(ace)) {
		if (++count > COLLECTION_MAX_SHARES)
			return dav_fail(r, 403, "<D:limited-number-of-aces/>", "an ACL has at most %d entries",
			                COLLECTION_MAX_SHARES);
		if (!add_ace_entry(r, ace, &has_granted, &entries))
			return false;
	}
	return collection_replace_shares(r->task, c, entries, &operation, &e) ? dav_respond(r, 200, NULL)
	                                                                      : dav_fail_with(r, &e);
}

/* ---- Apple's requests ---- */

static struct bytes sharee_named_by(struct dav_request *r, struct bytes href)
{
	struct bytes identifier, rest;

	if (bytes_starts_nocase(href, BYTES_LIT("mailto:")))
		return bytes_from(href, sizeof("mailto:") - 1);
	return dav_principal_parse(href, r->arena, &identifier, &rest) ? identifier : href;
}

static bool change_shares(struct dav_request *r, const struct xml_node *root, struct mail_error *e)
{
	const struct operation_id operation = call_operation(r->call, sharing_place);
	struct collection_share *changes = NULL;
	size_t count = 0, cap = 0;

	for (const struct xml_node *n = root->first; n != NULL; n = n->next) {
		const bool is_set = xml_is(n, NS_SERVER, "set");

		if (!is_set && !xml_is(n, NS_SERVER, "remove"))
			continue;
		changes = arena_grow(r->arena, changes, count, &cap, sizeof(*changes));
		changes[count++] = (struct collection_share){
			sharee_named_by(r, xml_text(xml_child(n, NS_DAV, "href"))),
			!is_set                                         ? SHARE_NONE
			: xml_child(n, NS_SERVER, "read-write") != NULL ? SHARE_WRITE
									: SHARE_READ,
		};
	}
	return collection_share(r->task, &r->collection, changes, count, &operation, e);
}

/* Publishing a published calendar keeps its address. */
static bool change_publication(struct dav_request *r, bool is_published, struct mail_error *e)
{
	const struct operation_id operation = call_operation(r->call, sharing_place);
	struct bytes path;

	return collection_feed_path(r->task, &r->collection, &path, e) &&
	       ((is_published && path.n > 0) ||
	        collection_set_feed(r->task, &r->collection, is_published, &operation, e));
}

bool dav_post(struct dav_request *r)
{
	const struct xml_node *root;
	struct mail_error e;
	bool ok;

	if (r->head.target.level != DAV_COLLECTION)
		return dav_fail(r, 405, NULL, "POST is only possible for a collection");
	if (!dav_require(r, &r->collection, ACL_ADMIN, "D:write-acl"))
		return false;
	/* A form on another site cannot send this type, so it cannot use a browser's stored password. */
	if (!bytes_starts_nocase(dav_field(r, "content-type"), BYTES_LIT("text/xml")) &&
	    !bytes_starts_nocase(dav_field(r, "content-type"), BYTES_LIT("application/xml")))
		return dav_fail(r, 415, NULL, "the body must be XML");
	if (!dav_read_xml(r, &root))
		return false;
	if (xml_is(root, NS_SERVER, "share"))
		ok = change_shares(r, root, &e);
	else if (xml_is(root, NS_SERVER, "publish-calendar") || xml_is(root, NS_SERVER, "unpublish-calendar"))
		ok = change_publication(r, xml_is(root, NS_SERVER, "publish-calendar"), &e);
	else
		return dav_fail(r, 400, NULL,
		                "the body must be CS:share, CS:publish-calendar or CS:unpublish-calendar");
	return ok ? dav_respond(r, 200, NULL) : dav_fail_with(r, &e);
}

/* ---- Apple's properties ---- */

static bool is_shareable(const struct dav_subject *s)
{
	return s->collection->role == COLLECTION_PLAIN && (s->collection->rights & ACL_ADMIN) != 0;
}

void dav_add_sharing_type(const struct dav_subject *s, struct buffer *to)
{
	struct collection_share *shares;

	if (s->collection->role != COLLECTION_PLAIN)
		return;
	if (!s->collection->is_own)
		buffer_add_str(to, "<CS:shared/>");
	else if (collection_shares(s->request->task, s->collection, &shares) > 0)
		buffer_add_str(to, "<CS:shared-owner/>");
}

static void add_sharing_party(const struct dav_subject *s, struct bytes identifier, struct buffer *to)
{
	struct dav_request *r = s->request;
	struct registry_txn *txn;

	if (user_name_is_acl_keyword(identifier)) {
		dav_add_href(to, acl_is_group(identifier) ? dav_principal_href(identifier, r->arena) : identifier,
		             BYTES_NONE);
	} else {
		txn = registry_read();
		dav_add_href(to,
		             bytes_of(arena_printf(r->arena, "mailto:%.*s",
		                                   BYTES_FMT(own_address_main(r->call->backend, txn, identifier,
		                                                              r->arena)))),
		             BYTES_NONE);
		registry_end(&txn);
	}
	dav_add_element(to, "CS:common-name", identifier);
}

/* A guest learns only of the owner and of their own access. */
static unsigned get_invitations(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;
	const struct collection *c = s->collection;
	struct collection_share own = { s->request->task->user.names.user,
		                        c->rights & ACL_INSERT ? SHARE_WRITE : SHARE_READ };
	struct collection_share *shares = &own;
	const size_t count = c->is_own ? collection_shares(s->request->task, c, &shares) : 1;

	if (c->role != COLLECTION_PLAIN || !dav_may_read(c) || count == 0)
		return DAV_ABSENT;
	if (!c->is_own && dav_owner_of(s).n > 0) {
		buffer_add_str(to, "<CS:organizer>");
		add_sharing_party(s, dav_owner_of(s), to);
		buffer_add_str(to, "</CS:organizer>");
	}
	for (size_t i = 0; i < count; i++) {
		buffer_add_str(to, "<CS:user>");
		add_sharing_party(s, shares[i].identifier, to);
		buffer_addf(to, "<CS:invite-accepted/><CS:access><CS:%s/></CS:access></CS:user>",
		            shares[i].access == SHARE_WRITE ? "read-write" : "read");
	}
	return DAV_FOUND;
}

static unsigned get_sharing_modes(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;

	if (!is_shareable(s))
		return DAV_ABSENT;
	buffer_add_str(to, "<CS:can-be-shared/>");
	if (s->collection->type == MAILBOX_CALENDAR)
		buffer_add_str(to, "<CS:can-be-published/>");
	return DAV_FOUND;
}

static unsigned get_shared_url(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;

	if (!s->is_in_guest_home)
		return DAV_ABSENT;
	dav_add_href(to, dav_href_of(&s->request->task->user.names, s->collection->mailbox.name, s->request->arena),
	             BYTES_NONE);
	return DAV_FOUND;
}

static unsigned get_publish_url(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct dav_subject *s = subject;
	struct dav_request *r = s->request;
	struct mail_error e;
	struct bytes path;

	if (!collection_feed_path(r->task, s->collection, &path, &e))
		return 503;
	dav_add_href(to, bytes_of(arena_printf(r->arena, "%s%.*s", r->head.origin, BYTES_FMT(path))), BYTES_NONE);
	return path.n > 0 ? DAV_FOUND : DAV_ABSENT;
}

const struct dav_property dav_sharing_properties[] = {
	{ NS_SERVER, "invite", get_invitations, 0 },
	{ NS_SERVER, "allowed-sharing-modes", get_sharing_modes, 0 },
	{ NS_SERVER, "shared-url", get_shared_url, 0 },
	{ NS_SERVER, "publish-url", get_publish_url, 0 },
	{ 0 },
};
