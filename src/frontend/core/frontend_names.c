/* frontend_names.c - names of mailboxes and users as this frontend's sessions have them: looked up in the mailbox list.
 */
#include <stdlib.h>

#include "alloc.h"
#include "fe_part.h"
#include "log.h"
#include "user_name.h"

#define NAMED_MAX 200   /* bytes of names in a warning */
#define CHECK_STEP 2000 /* mailboxes */
#define CHECK_PAUSE_MS 2

static bool note_name(void *arg, struct bytes name, struct bytes location, struct bytes acl)
{
	(void)location;
	(void)acl;
	buffer_add(arg, name);
	return false;
}

static bool first_mailbox(void *arg, struct bytes prefix, struct buffer *name)
{
	const struct frontend *fe = arg;
	size_t before = name->n;

	locations_each(fe->locations, prefix, note_name, name);
	return name->n > before;
}

static bool begin_names(struct frontend *fe, struct fault *why)
{
	fe->mailbox_names = (struct names_source){ first_mailbox, fe, login_service_groups(fe->login_service) };
	login_service_know_mailboxes(fe->login_service, &fe->mailbox_names);
	return true;
}

struct names frontend_names(const struct frontend *fe, struct bytes user, bool is_admin)
{
	struct names n = names_of(fe->config, user, is_admin);

	n.source = &fe->mailbox_names;
	return n;
}

struct bytes fe_internal_name(const struct names *n, struct bytes external, struct arena *a)
{
	struct buffer internal = { 0 };
	struct bytes name = BYTES_NONE;

	if (external.n > 0 && names_to_internal(n, external, &internal, NULL))
		name = arena_copy(a, buffer_bytes(&internal));
	buffer_fini(&internal);
	return name;
}

struct name_check {
	struct frontend *fe;
	struct timer *next;
	struct buffer from; /* where the next step begins; empty after the last */
	size_t left;        /* of this step's mailboxes */
	struct buffer lower, names;
	size_t count;
};

static bool look_at_name(void *arg, struct bytes name, struct bytes location, struct bytes acl)
{
	struct name_check *a = arg;
	struct arena arena = { 0 };
	struct place place;

	(void)location;
	(void)acl;
	if (a->left-- == 0) {
		buffer_add(&a->from, name);
		return false;
	}
	if (!names_is_user_root(name))
		return true;
	buffer_clear(&a->lower);
	user_name_lower(name, &a->lower);
	if (bytes_equal(name, buffer_bytes(&a->lower)))
		return true;
	if (locations_find(a->fe->locations, buffer_bytes(&a->lower), &arena, &place) == LOCATIONS_FOUND) {
		a->count++;
		if (a->names.n < NAMED_MAX) {
			buffer_add_str(&a->names, a->names.n > 0 ? " " : "");
			buffer_add(&a->names, name);
		}
	}
	arena_fini(&arena);
	return true;
}

static void check_step(void *arg)
{
	struct name_check *a = arg;
	struct buffer from = a->from;

	a->from = (struct buffer){ 0 };
	a->left = CHECK_STEP;
	locations_each_from(a->fe->locations, BYTES_NONE, buffer_bytes(&from), look_at_name, a);
	buffer_fini(&from);
	if (a->from.n > 0)
		timer_start(a->next, CHECK_PAUSE_MS, 0);
	else if (a->count > 0)
		log_event(LOG_WARNING, "frontend.names.alike", LOG_U64("users", a->count),
		          LOG_BYTES("such_as", buffer_bytes(&a->names)),
		          LOG_STR("why",
		                  "there are INBOXes of the same names in lower case: move the mail of one to the "
		                  "other, and delete what is empty"));
}

void frontend_names_check(struct frontend *fe)
{
	if (fe->name_check != NULL || fe->is_stopping || !config_switch(fe->config, "username_tolower"))
		return;
	fe->name_check = must_calloc(1, sizeof(*fe->name_check));
	fe->name_check->fe = fe;
	fe->name_check->next = timer_new(fe->home, check_step, fe->name_check);
	check_step(fe->name_check);
}

static void stop_name_check(struct frontend *fe)
{
	struct name_check *a = fe->name_check;

	if (a == NULL)
		return;
	fe->name_check = NULL;
	timer_free(&a->next);
	buffer_fini(&a->from);
	buffer_fini(&a->lower);
	buffer_fini(&a->names);
	free(a);
}

const struct fe_part fe_names_part = { .processes = FE_IN_BOTH, .begin = begin_names, .stop = stop_name_check };
