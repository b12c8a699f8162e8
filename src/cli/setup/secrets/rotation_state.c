/* rotation_state.c - reads and writes the state of a rotation, which all hosts share with the plan. */
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "file.h"
#include "rotation_private.h"

#define RANDOM_KEY_SIZE 32

const char *rotation_path(struct setup *s, const char *name)
{
	return arena_printf(&s->arena, "%s/%s", s->dir, name);
}

const char *rotation_read_text(struct setup *s, const char *name)
{
	struct bytes text;

	if (s->dir == NULL || !setup_read(s, rotation_path(s, name), &text, NULL))
		return "";
	return arena_str(&s->arena, text);
}

json_t *rotation_read(struct setup *s)
{
	return setup_keep_json(s, json_loads(rotation_read_text(s, ROTATION_FILE), 0, NULL));
}

bool rotation_write(struct setup *s, json_t *state, enum rotation_stage stage, struct fault *why)
{
	char *text;
	bool ok;

	registry_set_number(state, "stage", stage);
	text = json_dumps(state, JSON_INDENT(1) | JSON_SORT_KEYS);
	ok = file_replace(rotation_path(s, ROTATION_FILE), bytes_of(text), 0600, why);
	explicit_bzero(text, strlen(text));
	free(text);
	return ok;
}

enum rotation_stage rotation_stage(struct setup *s)
{
	const json_t *state = rotation_read(s);
	const uint64_t stage = json_get_number(state, "stage");

	if (stage > ROTATION_DROPPED)
		return ROTATION_NONE;
	if (strcmp(rotation_read_text(s, ROTATION_END_FILE), json_get_text(state, "id")) == 0)
		return ROTATION_NONE;
	return (enum rotation_stage)stage;
}

const char *rotation_value(const json_t *state, const char *name, const char *which)
{
	return json_get_text(json_object_get(json_object_get(state, "secrets"), name), which);
}

const char *rotation_second_value(struct setup *s, const char *name)
{
	const enum rotation_stage stage = rotation_stage(s);

	if (stage == ROTATION_ACCEPTED)
		return rotation_value(rotation_read(s), name, "new");
	if (stage == ROTATION_SWITCHED)
		return rotation_value(rotation_read(s), name, "old");
	return "";
}

const char *rotation_offered_recovery_key(struct setup *s)
{
	if (rotation_stage(s) != ROTATION_OFFERED)
		return NULL;
	return json_get_text(rotation_read(s), "backup_public_key");
}

const char *rotation_random_key(struct setup *s, struct fault *why)
{
	uint8_t *random = arena_alloc(&s->arena, RANDOM_KEY_SIZE);
	struct buffer hex = { 0 };

	if (getrandom(random, RANDOM_KEY_SIZE, 0) != RANDOM_KEY_SIZE) {
		(void)fault_set(why, FAULT_OPERATOR, "cannot get random numbers from the system");
		return NULL;
	}
	buffer_add_hex(&hex, bytes_make(random, RANDOM_KEY_SIZE));
	return arena_adopt_str(&s->arena, &hex);
}
