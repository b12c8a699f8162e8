/* site_public.c - gives a frontend's host the site's public certificates. The script deploy-certificate does the work,
 * because it is also certbot's hook. */
#include <stdio.h>

#include "site_setup.h"

const char *site_public_run(struct setup *s, const char *option, struct fault *why)
{
	return setup_run_script(s, "deploy-certificate", option, why);
}

static bool has_stored_file(struct setup *s, const char *pattern)
{
	return bytes_of(setup_run(s,
	                          SETUP_ARGS("find", INSTALLED_DIR "/setup/private", "-name", pattern, "-size", "+0"),
	                          NULL, NULL))
	               .n > 0;
}

/* A fault in one certificate must not keep a host from following the plan. */
void site_public_install(struct setup *s, const struct setup_folder *f)
{
	const char *printed;
	struct fault why;

	if (setup_folder_find(f, SETUP_POSTFIX_FILE) == NULL ||
	    !(setup_exists(SETUP_PUBLIC_DIR) || has_stored_file(s, "*.public")))
		return;
	if ((printed = site_public_run(s, s->follows ? "--adopt" : "--sync", &why)) == NULL)
		(void)printf("warning: this host may lack the site's public certificates: %s\n", why.what);
	else if (printed[0] != '\0')
		(void)printf("%s\n", printed);
}

/* The timer also notices the failures of certbot, which the operator may begin to use at any time. */
bool site_public_schedule(struct setup *s, const struct setup_folder *f, struct fault *why)
{
	bool uses_certbot;

	if (setup_folder_find(f, SETUP_POSTFIX_FILE) == NULL)
		return true;
	if ((uses_certbot = has_stored_file(s, "*.acme")) && setup_find_program(s, "certbot") == NULL)
		(void)printf(
			"warning: certbot is not installed. This host cannot renew the site's public certificates. "
			"Run `apt-get install certbot`, and repeat this command.\n");
	if (!setup_unit_start(s, "start", "roost-certificates.timer", why))
		return false;
	return !(uses_certbot || has_stored_file(s, "*.public")) ||
	       setup_run(s, SETUP_ARGS("systemctl", "start", "--no-block", "roost-certificates"), NULL, why) != NULL;
}
