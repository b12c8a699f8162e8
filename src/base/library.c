/* library.c - see library.h. A library is never unloaded. */
#include "library.h"

#include <dlfcn.h>
#include <pthread.h>
#include <string.h>

#include "alloc.h"
#include "json.h"
#include "log.h"

static pthread_mutex_t library_lock = PTHREAD_MUTEX_INITIALIZER;
static struct library *_Atomic failed_libraries; /* only grows, so readers need no lock */

static bool resolve_symbols(const struct library *l)
{
	void *handle = dlopen(l->file, RTLD_NOW | RTLD_LOCAL);

	for (const struct library_symbol *s = l->symbols; s->name != NULL; s++) {
		void *function = handle != NULL ? dlsym(handle, s->name) : NULL;

		if (function == NULL)
			return false;
		memcpy(s->pointer, &function, sizeof(function));
	}
	return true;
}

bool library_load(struct library *l, struct fault *why)
{
	if (l->is_loaded)
		return true;
	(void)pthread_mutex_lock(&library_lock);
	if (l->is_loaded || resolve_symbols(l)) {
		l->is_loaded = true;
	} else if (l->problem == NULL) {
		l->problem = must_printf("%s; install %s", dlerror(), l->package);
		l->next_failed = failed_libraries;
		failed_libraries = l;
		log_event(LOG_ERROR, "base.library.missing", LOG_STR("why", l->problem));
	}
	(void)pthread_mutex_unlock(&library_lock);
	return l->is_loaded || fault_set(why, FAULT_OPERATOR, "%s", l->problem);
}

void library_problem_json(struct buffer *to)
{
	struct library *l = failed_libraries;

	while (l != NULL && library_load(l, NULL))
		l = l->next_failed;
	if (l != NULL)
		json_key_string(to, "missing_library", bytes_of(l->problem));
}
