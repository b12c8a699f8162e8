/* test_points.c - looks for the scheduler's library once, and passes each point to it. */
#include "test_points.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stddef.h>

static pthread_once_t point_hook_once = PTHREAD_ONCE_INIT;
static bool (*point_hook)(const char *request, const char *name);

static void find_point_hook(void)
{
	*(void **)&point_hook = dlsym(RTLD_DEFAULT, "scheduler_test_point");
}

static bool report_point(const char *request, const char *name)
{
	pthread_once(&point_hook_once, find_point_hook);
	return point_hook != NULL && point_hook(request, name);
}

bool test_takes_rare_path(const char *name)
{
	return report_point("rare", name);
}

void test_reached(const char *name)
{
	(void)report_point("reached", name);
}
