/* fe_dav_home.c - the members of the user's own home: their collections, and those that others share with them.
 *
 * Clients delete a collection that is missing from this list, so it fails unless every server has answered. */
#include "arena_grow.h"
#include "collection_rights.h"
#include "fe_dav_request.h"
#include "log.h"

#define DAV_MAX_SHARED 500
#define DAV_MAX_SHARED_BY_ONE 100 /* so that one owner cannot displace the others */

struct shared_walk {
	struct fe_dav_request *request;
	struct bytes own_folders; /* the start of their names */
	bool has_reached_own;
	struct bytes *names;
	size_t count, cap, of_last_owner, omitted;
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

	if (bytes_starts(name, w->own_folders)) {
		w->has_reached_own = true;
		return false;
	}
	if (mailbox_type_of(acl) != r->head.target.type || !dav_is_collection(name, &type) ||
	    type != r->head.target.type || is_scheduling_collection(r, name) || !is_shared_with_user(r, name, acl))
		return true;
	if (w->count > 0 && !names_same_owner(name, w->names[w->count - 1]))
		w->of_last_owner = 0;
	if (w->count == DAV_MAX_SHARED || w->of_last_owner == DAV_MAX_SHARED_BY_ONE) {
		w->omitted++;
		return true;
	}
	w->names = arena_grow(&r->arena, w->names, w->count, &w->cap, sizeof(*w->names));
	w->names[w->count++] = arena_copy(&r->arena, name);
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

/* Its path continues that of the request, however that spells the user's name. */
static void add_shared_request(struct fe_dav_request *r, struct bytes name, json_t *fields)
{
	const struct bytes href = dav_guest_href_of(&r->names, name, r->names.user, &r->arena);
	const struct bytes segment = bytes_from(href, bytes_rfind(bytes_sub(href, 0, href.n - 1), '/') + 1);
	struct dav_head head = r->head;

	head.fields = fields;
	head.target.level = DAV_COLLECTION;
	head.target.mailbox = name;
	head.target.href = bytes_of(
		arena_printf(&r->arena, "%.*s%.*s", BYTES_FMT(head.target.href), BYTES_FMT(segment)));
	head.target.is_in_guest_home = true;
	(void)fe_dav_add_request(r, &head);
}

/* A shared collection is only left out if its server denies that the user can see it. */
static struct fe_dav_call *first_failed_listing(struct fe_dav_request *r)
{
	for (size_t i = 0; i < r->call_count; i++) {
		const unsigned status = fe_dav_status_of(&r->calls[i]);

		if (status != 207 && (i == 0 || (status != 403 && status != 404)))
			return &r->calls[i];
	}
	return NULL;
}

static void join_home_listings(struct fe_dav_request *r)
{
	struct fe_dav_call *failed = first_failed_listing(r);

	if (failed != NULL || r->call_count == 1) {
		fe_dav_pass_on(r, failed != NULL ? failed : &r->calls[0]);
		return;
	}
	dav_begin_document(&r->out, "D:multistatus");
	for (size_t i = 0; i < r->call_count; i++) {
		if (fe_dav_status_of(&r->calls[i]) == 207)
			buffer_add(&r->out, dav_document_content(buffer_bytes(&r->calls[i].data)));
	}
	dav_end_tag(&r->out, "D:multistatus");
	buffer_fini(&r->calls[0].data);
	r->calls[0].data = r->out;
	r->out = (struct buffer){ 0 };
	fe_dav_pass_on_first(r);
}

static void ask_for_home_members(struct fe_dav_request *r)
{
	struct shared_walk w = { .request = r };
	json_t *fields;

	if (!walk_shared_collections(&w)) {
		fe_dav_retry(r, ask_for_home_members);
		return;
	}
	if (w.omitted > 0)
		log_event(LOG_WARNING, "frontend.dav.shares_omitted", LOG_STR("user", r->user.name),
		          LOG_U64("omitted", w.omitted));
	(void)fe_dav_add_request(r, &r->head);
	fields = fe_dav_keep(r, json_pack("{s:s, s:O*, s:O*, s:O*}", "depth", "0", "prefer",
	                                  json_object_get(r->head.fields, "prefer"), "brief",
	                                  json_object_get(r->head.fields, "brief"), "content-type",
	                                  json_object_get(r->head.fields, "content-type")));
	for (size_t i = 0; i < w.count; i++)
		add_shared_request(r, w.names[i], fields);
	fe_dav_send_calls(r, join_home_listings);
}

/* A master reports a change of rights to the directory before it responds, so this sees the user's latest changes. */
void fe_dav_list_home(struct fe_dav_request *r)
{
	fe_jmap_pause_for_directory(fe_dav_pause(r, ask_for_home_members));
}
