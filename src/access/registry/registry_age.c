/* registry_age.c - whether this daemon's copy is behind, and what answers in its place. It takes no lock. */
#include "clock.h"
#include "metric.h"
#include "registry_store.h"

static struct copy_age the_age;
static _Atomic(const struct registry_stand_in *) the_stand_in;

void registry_set_stand_in(const struct registry_stand_in *stand_in)
{
	atomic_store(&the_stand_in, stand_in);
}

bool registry_has_stand_in(void)
{
	return atomic_load(&the_stand_in) != NULL;
}

const struct registry_stand_in *registry_available_stand_in(void)
{
	const struct registry_stand_in *s = atomic_load(&the_stand_in);

	return s != NULL && s->is_available(s->arg) ? s : NULL;
}

struct copy_age *registry_age(void)
{
	return &the_age;
}

/* A member with a full disk has no other source, and its users must be able to log in and delete mail. It therefore
 * uses its old copy until it has confirmed a command's change. */
bool registry_is_behind(void)
{
	return copy_age_is_behind(&the_age, clock_mono_ms()) &&
	       (registry_has_stand_in() || !registry_is_stuck() || atomic_load(&the_age.is_in_debt));
}

void registry_describe_age(struct registry_view *v)
{
	const struct registry_stand_in *s = atomic_load(&the_stand_in);

	v->is_behind = registry_is_behind();
	v->is_current = registry_is_current();
	v->stand_in = registry_available_stand_in();
	v->awaits_stand_in = v->is_behind && v->stand_in == NULL && s != NULL && s->request(s->arg);
}

void registry_metrics(struct buffer *to)
{
	metric_add(to, "roost_registry_behind", registry_is_behind());
}
