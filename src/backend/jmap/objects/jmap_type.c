/* jmap_type.c - listing a type's objects, /get and /changes. */
#include <string.h>

#include "type_private.h"

bool type_shows(const struct call *c, const struct jmap_property *p)
{
	return p->capability == NULL || jmap_list_has(c->head.using, p->capability);
}

const struct jmap_property *type_property(const struct call *c, const struct jmap_type *type, struct bytes name)
{
	for (const struct jmap_property *p = type->properties; p->name != NULL; p++) {
		if (bytes_equal_str(name, p->name))
			return type_shows(c, p) ? p : NULL;
	}
	return NULL;
}

json_t *type_value(const json_t *object, const char *name)
{
	json_t *value = json_object_get(object, name);

	return value != NULL ? value : json_null();
}

struct bytes type_id_of(const json_t *object)
{
	return json_get_bytes(object, "id");
}

json_t *type_index(struct call *c, json_t *all)
{
	json_t *index = call_keep(c, json_object());

	for (size_t i = 0; i < json_array_size(all); i++)
		jmap_set_member(index, type_id_of(json_array_get(all, i)), json_incref(json_array_get(all, i)));
	return index;
}

bool type_allow_arguments(struct call *c, const char *standard, const char *further)
{
	return call_allow_arguments(c, further != NULL ? arena_printf(&c->task.arena, "%s %s", standard, further)
	                                               : standard);
}

/* The hash of the properties of OBJECT whose JMAP_MINOR flag is MINOR. */
static uint64_t hash_of_properties(const struct jmap_type *type, const json_t *object, unsigned minor,
                                   struct buffer *scratch)
{
	buffer_clear(scratch);
	buffer_add_u8(scratch, '[');
	for (const struct jmap_property *p = type->properties; p->name != NULL; p++) {
		if ((p->flags & JMAP_MINOR) == minor) {
			jmap_json_write(scratch, json_object_get(object, p->name));
			buffer_add_u8(scratch, ',');
		}
	}
	return entry_hash(buffer_bytes(scratch));
}

static bool track_objects(struct call *c, const struct jmap_type *type, json_t *all)
{
	struct ledger *l = jmap_ledger(c);
	struct arena a = { 0 };
	struct ledger_item *items = arena_array(&a, json_array_size(all), sizeof(*items));
	struct buffer scratch = { 0 };
	struct mail_error e;
	bool ok;

	for (size_t i = 0; i < json_array_size(all); i++) {
		const json_t *object = json_array_get(all, i);

		items[i].id = type_id_of(object);
		items[i].hash = hash_of_properties(type, object, 0, &scratch);
		items[i].minor_hash = hash_of_properties(type, object, JMAP_MINOR, &scratch);
	}
	ok = l != NULL && (ledger_track(l, type->name, items, json_array_size(all), &e) || call_fail_with(c, &e));
	buffer_fini(&scratch);
	arena_fini(&a);
	return ok;
}

json_t *jmap_list(struct call *c, const struct jmap_type *type)
{
	/* The ledger is locked first, so that it never records an older list after a newer one. */
	json_t *all = jmap_ledger(c) != NULL ? type->list(c) : NULL;

	if (all == NULL || !track_objects(c, type, call_keep(c, all)))
		return NULL;
	if (type->adapt != NULL)
		type->adapt(c, all);
	return all;
}

bool jmap_track(struct call *c, const struct jmap_type *type)
{
	return type->track != NULL ? jmap_ledger(c) != NULL && type->track(c) : jmap_list(c, type) != NULL;
}

/* ---- /get ---- */

static bool check_wanted_properties(struct call *c, const struct jmap_type *type, const json_t *wanted)
{
	for (size_t i = 0; i < json_array_size(wanted); i++) {
		const struct bytes name = jmap_bytes(json_array_get(wanted, i));

		if (name.p == NULL)
			return call_fail(c, "invalidArguments", "\"properties\" must be an array of strings");
		if (type_property(c, type, name) == NULL && !bytes_has_word(bytes_of(type->foreign_properties), name))
			return call_fail(c, "invalidArguments", "%s has no property \"%.*s\"", type->name,
			                 TYPE_QUOTED(name));
	}
	return true;
}

/* The names to return for the argument WANTED, which may be NULL. The last is NULL. */
static const char **names_to_get(struct call *c, const struct jmap_type *type, const json_t *wanted)
{
	const char **names;
	size_t count = 0;

	while (type->properties[count].name != NULL)
		count++;
	names = arena_array(&c->task.arena, count + 1, sizeof(*names));
	count = 0;
	for (const struct jmap_property *p = type->properties; p->name != NULL; p++) {
		if (type_shows(c, p) &&
		    (wanted == NULL || strcmp(p->name, "id") == 0 || jmap_list_has(wanted, p->name)))
			names[count++] = p->name;
	}
	return names;
}

static json_t *pick_properties(const json_t *object, const char **names)
{
	json_t *picked = json_object();

	for (; *names != NULL; names++)
		(void)json_object_set(picked, *names, type_value(object, *names));
	return picked;
}

/* Without ids it returns all objects, even more than maxObjectsInGet: clients have no other way to begin. */
bool jmap_get(struct call *c)
{
	const struct jmap_type *type = c->handler->type;
	json_t *ids = NULL, *wanted = NULL, *all, *index, *found, *missing;
	const char **names;

	if (!call_allow_arguments(c, "ids properties") || !jmap_ids_argument(c, "ids", JMAP_MAX_GET, &ids) ||
	    !call_argument(c, "properties", JSON_ARRAY, &wanted) || !check_wanted_properties(c, type, wanted) ||
	    (all = jmap_list(c, type)) == NULL)
		return false;
	names = names_to_get(c, type, wanted);
	index = ids != NULL ? type_index(c, all) : NULL;
	found = json_array();
	missing = json_array();
	for (size_t i = 0; i < json_array_size(ids != NULL ? ids : all); i++) {
		json_t *id = json_array_get(ids, i);
		const json_t *object = ids != NULL ? jmap_get_member(index, jmap_bytes(id)) : json_array_get(all, i);

		if (object != NULL)
			(void)json_array_append_new(found, pick_properties(object, names));
		else
			(void)json_array_append(missing, id);
	}
	return call_respond(c, NULL,
	                    json_pack("{s:o*, s:o, s:o}", "state",
	                              type->hides_states ? NULL : jmap_state(c, type->name), "list", found, "notFound",
	                              missing));
}

/* ---- /changes ---- */

bool jmap_changes(struct call *c)
{
	const struct jmap_type *type = c->handler->type;
	json_t *minor = call_keep(c, json_array());

	for (const struct jmap_property *p = type->properties; p->name != NULL; p++) {
		if ((p->flags & JMAP_MINOR) != 0 && type_shows(c, p))
			(void)json_array_append_new(minor, json_string(p->name));
	}
	return jmap_track(c, type) && jmap_respond_changes(c, type->name, json_array_size(minor) > 0 ? minor : NULL);
}

bool type_is_created_in(json_t *response, struct bytes id)
{
	json_t *created = json_object_get(response, "created");

	for (void *it = json_object_iter(created); it != NULL; it = json_object_iter_next(created, it)) {
		if (bytes_equal(type_id_of(json_object_iter_value(it)), id))
			return true;
	}
	return false;
}

bool type_has_refusals(const json_t *response)
{
	return json_object_size(json_object_get(response, "notCreated")) > 0 ||
	       json_object_size(json_object_get(response, "notUpdated")) > 0 ||
	       json_object_size(json_object_get(response, "notDestroyed")) > 0;
}
