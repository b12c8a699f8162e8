/* type_set.c - /set of a listed type. Objects are numbered as they appear in "create", "update" and "destroy", whatever
 * the order in which they are processed. The type is listed at most once for each of these, and once at the end. */
#include <stdlib.h>

#include "jmap_patch.h"
#include "type_private.h"

struct listed_set {
	struct call *call;
	const struct jmap_type *type;
	json_t *create, *update, *destroy; /* the arguments; each may be NULL */
	unsigned count;                    /* of their objects */
	json_t *objects;                   /* by id, as last listed; of a large type, those that were needed since */
	bool is_stale;                     /* something has changed since */
	bool has_changed;
	json_t *waiting;  /* creation id -> its number, until its creation begins */
	json_t *doomed;   /* id -> the number under which it is destroyed */
	json_t *expected; /* id -> the object as the client believes it to be after its update */
	json_t *given;    /* creation id -> the object with its references resolved */
	json_t *response;
};

static const char *const listed_set_members[] = { "created",    "updated",    "destroyed",
	                                          "notCreated", "notUpdated", "notDestroyed" };
#define LISTED_SET_MEMBERS (sizeof(listed_set_members) / sizeof(*listed_set_members))

static json_t *listed_answers(const struct listed_set *s, const char *member)
{
	return json_object_get(s->response, member);
}

static bool list_for_set(struct listed_set *s)
{
	json_t *all = NULL;

	if (!s->is_stale)
		return true;
	if (s->objects != NULL && jmap_updated_ledger(s->call) == NULL)
		return false;
	if (s->type->find != NULL ? !jmap_track(s->call, s->type) : (all = jmap_list(s->call, s->type)) == NULL)
		return false;
	s->objects = type_index(s->call, all);
	s->is_stale = false;
	return true;
}

/* NULL: there is none, or the call has failed. */
static json_t *listed_object(const struct listed_set *s, struct bytes id)
{
	if (s->type->find != NULL && jmap_get_member(s->objects, id) == NULL && jmap_is_id(id) &&
	    !call_has_failed(s->call))
		jmap_set_member(s->objects, id, s->type->find(s->call, id));
	return jmap_get_member(s->objects, id);
}

/* Put the refusal of the object KEY into MEMBER. False: the call has failed instead. */
static bool answer_with_refusal(struct listed_set *s, const char *member, struct bytes key)
{
	if (call_has_failed(s->call))
		return false;
	if (s->call->refusal == NULL)
		return call_fail(s->call, "serverFail", "a change has failed without a reason");
	jmap_set_member(listed_answers(s, member), key, jmap_take_refusal(s->call));
	return true;
}

static bool was_object_changed_before(struct call *c, unsigned object)
{
	for (unsigned action = 0; c->head.attempt > 0 && action < CALL_MAX_ACTIONS; action++) {
		if (call_was_done(c, (struct call_place){ object, action }))
			return true;
	}
	return false;
}

/* Refuse the members of OBJECT that are no properties. */
static void refuse_unknown_properties(struct listed_set *s, json_t *object)
{
	unsigned count = 0;

	if (s->type->find != NULL)
		return;
	for (void *it = json_object_iter(object); it != NULL && count < 32; it = json_object_iter_next(object, it)) {
		const struct bytes name = jmap_iter_key(it);

		if (type_property(s->call, s->type, name) == NULL) {
			(void)jmap_refuse_property(s->call, json_object_iter_key(it), "%s has no property \"%.*s\"",
			                           s->type->name, TYPE_QUOTED(name));
			count++;
		}
	}
}

/* The creation id in OBJECT's property P, without its #; p is NULL if there is none. */
static struct bytes creation_id_in(const json_t *object, const struct jmap_property *p)
{
	const struct bytes value = json_get_bytes(object, p->name);

	return (p->flags & JMAP_REFERENCE) != 0 && bytes_starts(value, BYTES_LIT("#")) ? bytes_from(value, 1)
	                                                                               : BYTES_NONE;
}

static void resolve_listed_references(struct listed_set *s, json_t *object)
{
	for (const struct jmap_property *p = s->type->properties; p->name != NULL; p++) {
		const struct bytes creation_id = creation_id_in(object, p);
		json_t *id = jmap_get_member(s->call->head.created_ids, creation_id);

		if (id != NULL)
			(void)json_object_set(object, p->name, id);
		else if (creation_id.p != NULL)
			(void)jmap_refuse_property(s->call, p->name, "no object was created as \"%.*s\"",
			                           TYPE_QUOTED(creation_id));
	}
}

/* ---- create ---- */

static json_t *try_listed_creation(struct listed_set *s, unsigned object, json_t *given)
{
	struct call *c = s->call;

	if (s->type->create == NULL) {
		(void)jmap_refuse(c, "forbidden", "clients cannot create objects of the type %s", s->type->name);
		return NULL;
	}
	if (!json_is_object(given)) {
		(void)jmap_refuse(c, "invalidProperties", "a new %s must be an object", s->type->name);
		return NULL;
	}
	refuse_unknown_properties(s, given);
	for (const struct jmap_property *p = s->type->properties; p->name != NULL; p++) {
		if ((p->flags & JMAP_SERVER_SET) != 0 && type_shows(c, p) && json_object_get(given, p->name) != NULL)
			(void)jmap_refuse_property(c, p->name, "only the server sets \"%s\"", p->name);
	}
	resolve_listed_references(s, given);
	return c->refusal == NULL ? s->type->create(c, object, given) : NULL;
}

/* Create the object CREATION_ID, unless that has begun, after those that it refers to. */
static bool create_listed_object(struct listed_set *s, struct bytes creation_id)
{
	const json_t *waiting = jmap_get_member(s->waiting, creation_id);
	const unsigned object = (unsigned)json_integer_value(waiting);
	json_t *given, *id;

	if (waiting == NULL)
		return true;
	(void)json_object_deln(s->waiting, (const char *)creation_id.p, creation_id.n);
	given = json_copy(jmap_get_member(s->create, creation_id));
	jmap_set_member(s->given, creation_id, given);
	for (const struct jmap_property *p = s->type->properties; p->name != NULL; p++) {
		if (!create_listed_object(s, creation_id_in(given, p)))
			return false;
	}
	id = try_listed_creation(s, object, given);
	if (id == NULL)
		return answer_with_refusal(s, "notCreated", creation_id);
	s->is_stale = s->has_changed = true;
	jmap_set_member(listed_answers(s, "created"), creation_id, json_pack("{s:O}", "id", id));
	jmap_set_member(s->call->head.created_ids, creation_id, id);
	return true;
}

static bool create_listed_objects(struct listed_set *s)
{
	json_int_t object = 0;

	for (void *it = json_object_iter(s->create); it != NULL; it = json_object_iter_next(s->create, it))
		jmap_set_member(s->waiting, jmap_iter_key(it), json_integer(object++));
	for (void *it = json_object_iter(s->create); it != NULL; it = json_object_iter_next(s->create, it)) {
		if (!create_listed_object(s, jmap_iter_key(it)))
			return false;
	}
	return true;
}

/* ---- update ---- */

/* The check is not repeated once an earlier attempt has passed it, because that may have changed what the client has
 * correctly quoted from before the call. */
static void check_fixed_properties(struct listed_set *s, unsigned object, const json_t *before, const json_t *after)
{
	if (was_object_changed_before(s->call, object) ||
	    (s->type->before_response != NULL && was_object_changed_before(s->call, s->count)))
		return;
	for (const struct jmap_property *p = s->type->properties; p->name != NULL; p++) {
		if ((p->flags & (JMAP_SERVER_SET | JMAP_IMMUTABLE)) != 0 &&
		    !json_equal(type_value(before, p->name), type_value(after, p->name)))
			(void)jmap_refuse_property(s->call, p->name, "\"%s\" cannot be changed", p->name);
	}
}

/* BEFORE with PATCH applied, for as long as the call lasts. NULL: it is refused. */
static json_t *patch_listed_object(struct listed_set *s, unsigned object, json_t *before, json_t *patch)
{
	json_t *after = call_keep(s->call, json_deep_copy(before));
	struct bytes path;
	const char *reason;

	/* A property of a capability that is not used is as unknown as any other. */
	for (const struct jmap_property *p = s->type->properties; p->name != NULL; p++) {
		if (!type_shows(s->call, p))
			(void)json_object_del(after, p->name);
		else if ((p->flags & JMAP_NULL_IS_EMPTY) != 0 && json_is_null(type_value(after, p->name)))
			(void)json_object_set_new(after, p->name, json_object());
	}
	reason = jmap_patch_apply(after, patch, &path);
	for (const struct jmap_property *p = s->type->properties; p->name != NULL; p++) {
		const json_t *value = json_object_get(after, p->name);

		if ((p->flags & JMAP_NULL_IS_EMPTY) != 0 && json_is_object(value) && json_object_size(value) == 0)
			(void)json_object_set_new(after, p->name, json_null());
	}
	if (reason != NULL) {
		(void)jmap_refuse(s->call, "invalidPatch", "\"%.*s\" %s", TYPE_QUOTED(path), reason);
		return NULL;
	}
	refuse_unknown_properties(s, after);
	(void)json_object_update_missing(after, before);
	resolve_listed_references(s, after);
	check_fixed_properties(s, object, before, after);
	return s->call->refusal == NULL && !call_has_failed(s->call) ? after : NULL;
}

static bool was_destroyed_before(struct listed_set *s, struct bytes id)
{
	const json_t *object = jmap_get_member(s->doomed, id);
	const struct ledger *l = object != NULL && s->call->head.attempt > 0 ? jmap_ledger(s->call) : NULL;

	return l != NULL && (ledger_was_destroyed(l, s->type->name, id) ||
	                     was_object_changed_before(s->call, (unsigned)json_integer_value(object)));
}

static bool try_listed_update(struct listed_set *s, unsigned object, struct bytes id, json_t *patch)
{
	struct call *c = s->call;
	json_t *before = listed_object(s, id), *after;

	if (before == NULL && !was_destroyed_before(s, id))
		return jmap_refuse(c, "notFound", "there is no such %s", s->type->name);
	if (s->type->update == NULL)
		return jmap_refuse(c, "forbidden", "clients cannot update objects of the type %s", s->type->name);
	if (jmap_get_member(s->doomed, id) != NULL)
		return jmap_refuse(c, "willDestroy", "the same call destroys it");
	after = patch_listed_object(s, object, before, patch);
	if (after == NULL || !s->type->update(c, object, before, after))
		return false;
	jmap_set_member(s->expected, id, json_incref(after));
	return true;
}

static bool update_listed_objects(struct listed_set *s)
{
	unsigned object = (unsigned)json_object_size(s->create);

	if (json_object_size(s->update) > 0 && !list_for_set(s))
		return false;
	for (void *it = json_object_iter(s->update); it != NULL; it = json_object_iter_next(s->update, it)) {
		const struct bytes id = jmap_resolve_id(s->call, jmap_iter_key(it));

		if (try_listed_update(s, object++, id, json_object_iter_value(it))) {
			s->is_stale = s->has_changed = true;
			jmap_set_member(listed_answers(s, "updated"), id, json_null());
		} else if (!answer_with_refusal(s, "notUpdated", id)) {
			return false;
		}
	}
	return true;
}

/* ---- destroy ---- */

struct doomed_object {
	struct bytes id;
	unsigned object;
	json_t *before; /* NULL: it does not exist */
	size_t rank;
};

static void note_doomed_objects(struct listed_set *s)
{
	const size_t first = json_object_size(s->create) + json_object_size(s->update);

	for (size_t i = 0; i < json_array_size(s->destroy); i++) {
		const struct bytes id = jmap_resolve_id(s->call, jmap_bytes(json_array_get(s->destroy, i)));

		if (jmap_get_member(s->doomed, id) == NULL)
			jmap_set_member(s->doomed, id, json_integer((json_int_t)(first + i)));
	}
}

static int compare_doomed_objects(const void *left, const void *right)
{
	const struct doomed_object *a = left, *b = right;

	return a->rank != b->rank ? (a->rank > b->rank ? -1 : 1) : (int)a->object - (int)b->object;
}

static bool try_listed_destruction(struct listed_set *s, const struct doomed_object *d)
{
	if (d->before == NULL)
		return was_destroyed_before(s, d->id) ||
		       jmap_refuse(s->call, "notFound", "there is no such %s", s->type->name);
	if (s->type->destroy == NULL)
		return jmap_refuse(s->call, "forbidden", "clients cannot destroy objects of the type %s",
		                   s->type->name);
	return s->type->destroy(s->call, d->object, d->before);
}

static bool destroy_listed_objects(struct listed_set *s)
{
	struct doomed_object *rows = arena_array(&s->call->task.arena, json_object_size(s->doomed), sizeof(*rows));
	size_t count = 0;

	if (json_object_size(s->doomed) > 0 && !list_for_set(s))
		return false;
	for (void *it = json_object_iter(s->doomed); it != NULL; it = json_object_iter_next(s->doomed, it)) {
		struct doomed_object *d = &rows[count++];

		d->id = jmap_iter_key(it);
		d->object = (unsigned)json_integer_value(json_object_iter_value(it));
		d->before = listed_object(s, d->id);
		if (d->before != NULL && s->type->destroy_rank != NULL)
			d->rank = s->type->destroy_rank(s->call, d->before);
	}
	if (call_has_failed(s->call))
		return false;
	qsort(rows, count, sizeof(*rows), compare_doomed_objects);
	for (size_t i = 0; i < count; i++) {
		if (try_listed_destruction(s, &rows[i])) {
			s->is_stale = s->has_changed = true;
			(void)json_array_append_new(listed_answers(s, "destroyed"), jmap_string(rows[i].id));
		} else if (!answer_with_refusal(s, "notDestroyed", rows[i].id)) {
			return false;
		}
	}
	return true;
}

/* ---- the response ---- */

/* Add to TO the value in OBJECT of each key of NAMES that is not as in KNOWN. */
static void add_different_members(json_t *names, const json_t *object, const json_t *known, json_t *to)
{
	for (void *it = json_object_iter(names); it != NULL; it = json_object_iter_next(names, it)) {
		const char *name = json_object_iter_key(it);

		if (!json_equal(type_value(object, name), type_value(known, name)))
			(void)json_object_set(to, name, type_value(object, name));
	}
}

/* Add to the object TO the properties of the object ID that are not as in KNOWN. */
static void add_unexpected_properties(const struct listed_set *s, struct bytes id, json_t *known, json_t *to)
{
	json_t *object = listed_object(s, id);

	if (object != NULL && s->type->find != NULL) {
		add_different_members(object, object, known, to);
		add_different_members(known, object, known, to);
		return;
	}
	for (const struct jmap_property *p = s->type->properties; object != NULL && p->name != NULL; p++) {
		if (type_shows(s->call, p) && !json_equal(type_value(object, p->name), json_object_get(known, p->name)))
			(void)json_object_set(to, p->name, type_value(object, p->name));
	}
}

/* Add what the server has changed to "created" and "updated". Returns the ids that the call has changed, as keys. */
static json_t *complete_listed_answers(struct listed_set *s)
{
	json_t *created = listed_answers(s, "created"), *updated = listed_answers(s, "updated");
	json_t *destroyed = listed_answers(s, "destroyed"), *own_ids = call_keep(s->call, json_copy(updated));

	for (void *it = json_object_iter(created); it != NULL; it = json_object_iter_next(created, it)) {
		json_t *answer = json_object_iter_value(it);

		jmap_set_member(own_ids, type_id_of(answer), json_null());
		add_unexpected_properties(s, type_id_of(answer), jmap_get_member(s->given, jmap_iter_key(it)), answer);
	}
	for (void *it = json_object_iter(s->expected); it != NULL; it = json_object_iter_next(s->expected, it)) {
		const struct bytes id = jmap_iter_key(it);
		json_t *answer = json_object();

		(void)json_object_update(answer, jmap_get_member(updated, id));
		add_unexpected_properties(s, id, json_object_iter_value(it), answer);
		if (json_object_size(answer) > 0)
			jmap_set_member(updated, id, json_incref(answer));
		json_decref(answer);
	}
	for (size_t i = 0; i < json_array_size(destroyed); i++)
		jmap_set_member(own_ids, jmap_bytes(json_array_get(destroyed, i)), json_null());
	return own_ids;
}

static bool respond_to_listed_set(struct listed_set *s, json_t *old_state)
{
	const json_t *own_ids = complete_listed_answers(s);

	if (call_has_failed(s->call))
		return false;
	if (!s->type->hides_states)
		jmap_add_states(s->call, s->type->name, old_state, own_ids, s->response);
	for (size_t i = 0; i < LISTED_SET_MEMBERS; i++) {
		const json_t *answers = listed_answers(s, listed_set_members[i]);

		if (json_object_size(answers) + json_array_size(answers) == 0)
			(void)json_object_set_new(s->response, listed_set_members[i], json_null());
	}
	return call_respond(s->call, NULL, json_incref(s->response));
}

/* The ids become keys of the response, and jansson cannot read a key with NUL. */
static bool check_destroyed_ids(const struct listed_set *s)
{
	for (size_t i = 0; i < json_array_size(s->destroy); i++) {
		const struct bytes id = jmap_bytes(json_array_get(s->destroy, i));

		if (id.p == NULL || bytes_find(id, '\0') < id.n)
			return call_fail(s->call, "invalidArguments", "\"destroy\" must be an array of ids");
	}
	return true;
}

/* With creation ids, several keys can name one object, but the response has only one answer for it. */
static bool check_updated_ids(const struct listed_set *s)
{
	json_t *named = call_keep(s->call, json_object());

	for (void *it = json_object_iter(s->update); it != NULL; it = json_object_iter_next(s->update, it)) {
		const struct bytes id = jmap_resolve_id(s->call, jmap_iter_key(it));

		if (jmap_get_member(named, id) != NULL)
			return call_fail(s->call, "invalidArguments", "\"update\" names \"%.*s\" twice",
			                 TYPE_QUOTED(id));
		jmap_set_member(named, id, json_null());
	}
	return true;
}

static bool read_listed_set(struct listed_set *s)
{
	struct call *c = s->call;
	size_t count;

	if (!type_allow_arguments(c, "ifInState create update destroy", s->type->set_arguments) ||
	    !call_argument(c, "create", JSON_OBJECT, &s->create) ||
	    !call_argument(c, "update", JSON_OBJECT, &s->update) ||
	    !call_argument(c, "destroy", JSON_ARRAY, &s->destroy))
		return false;
	count = json_object_size(s->create) + json_object_size(s->update) + json_array_size(s->destroy);
	if (count > JMAP_MAX_SET)
		return call_fail(c, "requestTooLarge", "the call has %zu objects (limit: %d)", count, JMAP_MAX_SET);
	s->count = (unsigned)count;
	return check_updated_ids(s) && check_destroyed_ids(s);
}

static bool change_listed_objects(struct listed_set *s)
{
	if (!create_listed_objects(s))
		return false;
	note_doomed_objects(s);
	if (!update_listed_objects(s) || !destroy_listed_objects(s))
		return false;
	if (s->type->before_response != NULL) {
		s->is_stale = true;
		if (!s->type->before_response(s->call, s->count, s->response))
			return false;
		s->has_changed = s->has_changed || json_object_size(listed_answers(s, "updated")) > 0;
	}
	return list_for_set(s) && jmap_ledger(s->call) != NULL;
}

bool jmap_set(struct call *c)
{
	const struct jmap_type *type = c->handler->type;
	struct listed_set s = {
		.call = c,
		.type = type,
		.is_stale = true,
		.waiting = call_keep(c, json_object()),
		.doomed = call_keep(c, json_object()),
		.expected = call_keep(c, json_object()),
		.given = call_keep(c, json_object()),
		.response = call_keep(c, json_pack("{s:{}, s:{}, s:[], s:{}, s:{}, s:{}}", "created", "updated",
		                                   "destroyed", "notCreated", "notUpdated", "notDestroyed")),
	};
	json_t *old_state;

	/* BEFORE_RESPONSE may be the only change, and has the next number. */
	if (!read_listed_set(&s) || !list_for_set(&s) ||
	    (old_state = jmap_check_state(c, type->name, s.count + (type->before_response != NULL))) == NULL)
		return false;
	s.has_changed = json_is_null(old_state); /* by an earlier attempt */
	if (change_listed_objects(&s) && respond_to_listed_set(&s, old_state))
		return type->after_response == NULL || type->after_response(c, s.count, s.response);
	/* Every other method error promises that nothing has changed. */
	if (s.has_changed)
		(void)json_object_set_new(c->error, "type", json_string("serverPartialFail"));
	return false;
}
