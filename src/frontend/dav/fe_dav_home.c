/* fe_dav_home.c - the members of the user's own home: their collections, and those that others share with them.
 *
 * Clients delete a collection that is missing from this list, and many synchronize nothing if it fails. So a shared
 * collection whose server gives no answer is described from the frontend's list of mailboxes, by a *stand-in*. */
#include "arena_grow.h"
#include "collection_rights.h"
#include "fe_dav_nodes.h"
#include "log.h"

/* The limits for one owner keep them from displacing the others. */
#define DAV_MAX_SHARED 5000
#define DAV_MAX_SHARED_BY_ONE 1000
#define DAV_MAX_ASKED 500 /* further ones always get a stand-in */
#define DAV_MAX_ASKED_OF_ONE 100

struct shared_member {
	struct fe_dav_request *request;
	struct bytes name;
	acl_rights_t rights;
	size_t call; /* its index; 0: its server is not asked */
};

struct shared_walk {
	struct fe_dav_request *request;
	struct bytes own_folders; /* the start of their names */
	bool has_reached_own;
	struct shared_member *members;
	size_t count, cap, of_last_owner, asked, omitted;
};

/* A grant to anyone allows access, but does not put a collection into every home. */
static bool is_shared_with_user(struct fe_dav_request *r, struct bytes name, struct bytes acl)
{
	const acl_rights_t needed = ACL_LOOKUP | ACL_READ;
	struct buffer entries = { 0 };
	bool is_shared;

	acl_set(&entries, acl, BYTES_LIT("anyone"), 0);
	is_shared = (collection_rights(&r->names, name, buffer_bytes(&entries)) & needed) == needed;
	buffer_fini(&entries);
	return is_shared;
}

static bool is_scheduling_collection(struct fe_dav_request *r, struct bytes name)
{
	return r->head.target.type == MAILBOX_CALENDAR &&
	       bytes_has_word(BYTES_LIT(DAV_INBOX " " DAV_OUTBOX), bytes_from(name, bytes_rfind(name, '.') + 1));
}

static bool note_shared_collection(void *arg, struct bytes name, struct bytes location, struct bytes acl)
{
	struct shared_walk *w = arg;
	struct fe_dav_request *r = w->request;
	enum mailbox_type type;
	bool is_asked;

	if (bytes_starts(name, w->own_folders)) {
		w->has_reached_own = true;
		return false;
	}
	if (mailbox_type_of(acl) != r->head.target.type || !dav_is_collection(name, &type) ||
	    type != r->head.target.type || is_scheduling_collection(r, name) || !is_shared_with_user(r, name, acl))
		return true;
	if (w->count > 0 && !names_same_owner(name, w->members[w->count - 1].name))
		w->of_last_owner = 0;
	if (w->count == DAV_MAX_SHARED || w->of_last_owner == DAV_MAX_SHARED_BY_ONE) {
		w->omitted++;
		return true;
	}
	is_asked = w->asked < DAV_MAX_ASKED && w->of_last_owner < DAV_MAX_ASKED_OF_ONE;
	w->members = arena_grow(&r->arena, w->members, w->count, &w->cap, sizeof(*w->members));
	w->members[w->count++] = (struct shared_member){ r, arena_copy(&r->arena, name),
		                                         collection_rights(&r->names, name, acl),
		                                         is_asked ? ++w->asked : 0 };
	w->of_last_owner++;
	return true;
}

/* Only the grants in other users' trees are read. False: the list or the user's groups are not available now. */
static bool walk_shared_collections(struct shared_walk *w)
{
	struct fe_dav_request *r = w->request;
	const struct acl_groups *groups = r->names.source->groups;
	const struct bytes root = names_top(r->head.target.mailbox);
	const struct bytes users = bytes_sub(root, 0, bytes_rfind(root, '.') + 1);
	const uint64_t mark = on_demand_mark();
	const struct grants_scope *scope;

	if (groups != NULL && groups->are_known != NULL && !groups->are_known(groups->arg, r->names.user))
		return false;
	w->own_folders = bytes_of(arena_printf(&r->arena, "%.*s.", BYTES_FMT(root)));
	scope = locations_scope_of(r->fe->locations, &r->names, &r->arena);
	locations_each_within(r->fe->locations, scope, users, BYTES_NONE, note_shared_collection, w);
	if (w->has_reached_own)
		locations_each_within(r->fe->locations, scope, users,
		                      bytes_of(arena_printf(&r->arena, "%.*s%c", BYTES_FMT(root), '.' + 1)),
		                      note_shared_collection, w);
	return locations_has_scope(r->fe->locations, scope) && on_demand_mark() == mark;
}

/* It continues the path of the request, however that spells the user's name. */
static struct bytes href_of_shared_member(struct fe_dav_request *r, struct bytes name)
{
	const struct bytes href = dav_guest_href_of(&r->names, name, r->names.user, &r->arena);
	const struct bytes segment = bytes_from(href, bytes_rfind(bytes_sub(href, 0, href.n - 1), '/') + 1);

	return bytes_of(arena_printf(&r->arena, "%.*s%.*s", BYTES_FMT(r->head.target.href), BYTES_FMT(segment)));
}

/* ---- stand-ins. The subject of their properties is a struct shared_member ---- */

static unsigned get_stand_in_type(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct shared_member *m = subject;

	buffer_addf(to, "<D:collection/><%s/><CS:shared/>",
	            m->request->head.target.type == MAILBOX_CALENDAR ? "C:calendar" : "A:addressbook");
	return DAV_FOUND;
}

/* The last segment of its path, as in "ann.Work". */
static unsigned get_stand_in_name(void *subject, const struct xml_node *asked, struct buffer *to)
{
	const struct shared_member *m = subject;
	struct fe_dav_request *r = m->request;
	struct buffer name = { 0 };

	(void)names_owner(&r->names, m->name, &name);
	buffer_addf(&name, ".%.*s", BYTES_FMT(dav_segment_of(m->name, &r->arena)));
	xml_add_text(to, buffer_bytes(&name));
	buffer_fini(&name);
	return DAV_FOUND;
}

/* Without this, clients let a reader edit. */
static unsigned get_stand_in_privileges(void *subject, const struct xml_node *asked, struct buffer *to)
{
	static const struct {
		const char *tag;
		acl_rights_t rights;
	} rows[] = { { "D:read", ACL_READ },
		     { "D:write", RIGHTS_OF_WRITE },
		     { "D:write-content", ACL_INSERT },
		     { "D:bind", ACL_INSERT },
		     { "D:unbind", RIGHTS_OF_UNBIND } };
	const struct shared_member *m = subject;

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		if ((m->rights & rows[i].rights) == rows[i].rights)
			buffer_addf(to, "<D:privilege><%s/></D:privilege>", rows[i].tag);
	}
	return DAV_FOUND;
}

static unsigned get_unavailable_property(void *subject, const struct xml_node *asked, struct buffer *to)
{
	return 503;
}

/* NULL: the request has failed. */
static struct dav_writer *new_stand_in_writer(struct fe_dav_request *r)
{
	static const struct dav_property known[] = {
		{ NS_DAV, "resourcetype", get_stand_in_type, DAV_IN_ALLPROP },
		{ NS_DAV, "displayname", get_stand_in_name, DAV_IN_ALLPROP },
		{ NS_DAV, "current-user-privilege-set", get_stand_in_privileges, 0 },
		{ 0 },
	};
	struct dav_property *others = arena_zalloc(&r->arena, (DAV_MAX_PROPERTIES + 1) * sizeof(*others));
	const struct dav_property *const tables[] = { known, others, NULL };
	struct fault why;
	/* The user's own server has accepted the body, so it is empty if it cannot be parsed. */
	const struct dav_selection *s = fe_dav_read_selection(r, xml_parse(r->body, &r->arena, &why));

	if (s == NULL)
		return NULL;
	for (const struct xml_node *n = s->named != NULL ? s->named->first : NULL; n != NULL; n = n->next)
		*others++ = (struct dav_property){ n->ns, n->name, get_unavailable_property, 0 };
	return dav_writer_new(s, tables, &r->arena);
}

/* ---- the listing ---- */

/* A shared collection is only left out if its server denies that the user can see it. */
static void write_home_listing(struct fe_dav_request *r)
{
	const struct shared_walk *w = r->context;
	struct dav_writer *stand_ins = NULL;

	dav_begin_document(&r->out, "D:multistatus");
	buffer_add(&r->out, dav_document_content(buffer_bytes(&r->calls[0].data)));
	for (size_t i = 0; i < w->count; i++) {
		struct shared_member *m = &w->members[i];
		const unsigned status = m->call != 0 ? fe_dav_status_of(&r->calls[m->call]) : 503;

		if (r->out.n > r->reply_bytes + DAV_MAX_RESPONSE_BYTES) {
			(void)fe_dav_fail(r, 507, NULL, "The response would be too large.");
			return;
		}
		if (status == 207) {
			buffer_add(&r->out, dav_document_content(buffer_bytes(&r->calls[m->call].data)));
		} else if (status != 403 && status != 404) {
			if (stand_ins == NULL && (stand_ins = new_stand_in_writer(r)) == NULL)
				return;
			dav_write_response(stand_ins, &r->out, href_of_shared_member(r, m->name), BYTES_NONE, m, NULL,
			                   0);
		}
	}
	dav_end_tag(&r->out, "D:multistatus");
	r->status = 207;
	r->type = DAV_XML_TYPE;
	if (r->home_sync != NULL)
		fe_dav_reduce_to_changes(r);
}

static void join_home_listings(struct fe_dav_request *r)
{
	if ((r->call_count == 1 && r->home_sync == NULL) || fe_dav_status_of(&r->calls[0]) != 207)
		fe_dav_pass_on_first(r);
	else
		fe_dav_compute(r, write_home_listing, fe_dav_finish_own);
}

static void add_shared_request(struct fe_dav_request *r, struct bytes name, json_t *fields)
{
	struct dav_head head = r->head;

	head.fields = fields;
	head.target.level = DAV_COLLECTION;
	head.target.mailbox = name;
	head.target.href = href_of_shared_member(r, name);
	head.target.is_in_guest_home = true;
	fe_dav_add_request(r, &head)->is_essential = false;
}

static void ask_for_home_members(struct fe_dav_request *r)
{
	struct shared_walk *w = r->context = arena_alloc(&r->arena, sizeof(*w));
	json_t *fields;

	*w = (struct shared_walk){ .request = r };
	if (!walk_shared_collections(w)) {
		fe_dav_retry(r, ask_for_home_members);
		return;
	}
	if (w->omitted > 0)
		log_event(LOG_WARNING, "frontend.dav.shares_omitted", LOG_STR("user", r->user.name),
		          LOG_U64("omitted", w->omitted));
	(void)fe_dav_add_request(r, &r->head);
	fields = fe_dav_keep(r, json_pack("{s:s, s:O*, s:O*, s:O*}", "depth", "0", "prefer",
	                                  json_object_get(r->head.fields, "prefer"), "brief",
	                                  json_object_get(r->head.fields, "brief"), "content-type",
	                                  json_object_get(r->head.fields, "content-type")));
	for (size_t i = 0; i < w->count; i++) {
		if (w->members[i].call != 0)
			add_shared_request(r, w->members[i].name, fields);
	}
	fe_dav_send_calls(r, join_home_listings);
}

/* A master reports a change of rights to the directory before it responds, so this sees the user's latest changes. */
void fe_dav_list_home(struct fe_dav_request *r)
{
	fe_pause_to_refresh(fe_dav_pause(r, ask_for_home_members));
}
