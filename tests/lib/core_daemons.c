/* core_daemons.c - the program roost-core, which runs the daemons without their wings: roost-core ROLE -C FILE.
 *
 * It is linked with neither the wings nor the commands, so it cannot be built once the core calls a wing directly. */
#include <openssl/crypto.h>
#include <stdio.h>
#include <string.h>

#include "backend.h"
#include "directory.h"
#include "ending.h"
#include "frontend.h"
#include "log.h"
#include "reload.h"
#include "sandbox.h"
#include "thread.h"

struct core_daemon {
	const char *name;
	void (*examine)(const struct config *c, struct fault_list *to);
	bool (*run)(const struct config *c, struct fault *why);
};

static const struct core_daemon daemons[] = {
	{ "mupdate", directory_examine, directory_run },
	{ "backend", backend_examine, backend_run },
	{ "frontend", frontend_examine, frontend_run },
	{ "login", login_process_examine, frontend_run },
	{ 0 },
};

static bool run_daemon(const struct core_daemon *d, const struct config *config, struct fault *why)
{
	struct fault_list problems = { 0 };
	bool ok;

	d->examine(config, &problems);
	ok = problems.count == 0;
	if (!ok)
		*why = problems.at[0];
	fault_list_fini(&problems);
	if (!ok)
		return false;
	reload_process(config);
	if (!sandbox_enter(d->name, config, why))
		return false;
	log_detach();
	ok = d->run(config, why) && !ending_has_begun(why);
	log_drain();
	return ok;
}

int main(int argc, char **argv)
{
	const struct core_daemon *d = daemons;
	struct config *config;
	struct fault why;
	int status;

	(void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
	if (argc >= 2 && strcmp(argv[1], "witness") == 0)
		return backend_witness(argc - 1, argv + 1);
	while (argc == 4 && d->name != NULL && strcmp(d->name, argv[1]) != 0)
		d++;
	if (argc != 4 || d->name == NULL || strcmp(argv[2], "-C") != 0) {
		(void)fputs("usage: roost-core mupdate|backend|frontend|login -C FILE\n", stderr);
		return 2;
	}
	config = config_read(argv[3], &why);
	status = config != NULL && run_daemon(d, config, &why) ? 0 : 1;
	if (status != 0)
		(void)fprintf(stderr, "roost-core %s: %s\n", d->name, why.what);
	thread_exit_if_abandoned(status);
	config_free(&config);
	return status;
}
