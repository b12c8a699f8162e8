/* program_webmail.c - what PHP and nginx need besides their files. */
#include <glob.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "clock.h"
#include "site_programs.h"

#define PHP_VARIABLE "@PHP@"
#define PHP_FPM_PATH "/usr/sbin/php-fpm"

bool webmail_is_planned(const struct setup *s)
{
	return s->web == SETUP_WEBMAIL;
}

const char *program_local_name(struct setup *s, const char *text)
{
	const char *variable = strstr(text, PHP_VARIABLE), *version = "", *name;
	glob_t found = { 0 };

	if (variable == NULL)
		return text;
	(void)glob(PHP_FPM_PATH "[0-9]*", 0, NULL, &found); /* without a match, PHP is not installed */
	for (size_t i = 0; i < found.gl_pathc; i++) {
		if (strverscmp(found.gl_pathv[i] + strlen(PHP_FPM_PATH), version) > 0)
			version = found.gl_pathv[i] + strlen(PHP_FPM_PATH);
	}
	name = arena_printf(&s->arena, "%.*s%s%s", (int)(variable - text), text, version,
	                    variable + strlen(PHP_VARIABLE));
	globfree(&found);
	return name;
}

bool webmail_check_packages(struct setup *s, struct fault *why)
{
	const char *missing = setup_find_program(s, "nginx") == NULL                                         ? "nginx"
	                      : setup_find_program(s, program_local_name(s, "php-fpm" PHP_VARIABLE)) == NULL ? "PHP-FPM"
	                      : !setup_exists("/etc/roundcube/debian-db.php")           ? "Roundcube"
	                      : !setup_exists("/var/lib/roundcube/plugins/managesieve") ? "Roundcube's plugins"
	                                                                                : NULL;

	return missing == NULL ||
	       fault_set(why, FAULT_OPERATOR,
	                 "webmail needs %s on %s; run `" WEBMAIL_INSTALL "` there, and repeat this command", missing,
	                 setup_machine_name(s));
}

/* Public certificates may be older than webmail. */
static bool write_certificate_servers(struct setup *s, struct fault *why)
{
	char program[PATH_MAX] = "";

	if (!setup_exists(SETUP_PUBLIC_DIR))
		return true;
	if (readlink("/proc/self/exe", program, sizeof(program) - 1) <= 0)
		return fault_set(why, FAULT_OPERATOR, "cannot find deploy-certificate, because /proc is not mounted");
	program[bytes_rfind(bytes_of(program), '/')] = '\0';
	return setup_run(s,
	                 SETUP_ARGS("bash", arena_printf(&s->arena, "%s/../share/roost/deploy-certificate", program),
	                            "--nginx"),
	                 NULL, why) != NULL;
}

/* A frontend that has just been replaced keeps its ports until it drains. */
static bool await_web_ports(struct setup *s, struct fault *why)
{
	const uint64_t end = clock_mono_ms() + (s->wait_s < 10 ? s->wait_s : 10) * 1000;

	while (!setup_port_is_free("*:80 *:443", why)) {
		if (!setup_pause_until(end))
			return fault_context(why,
			                     "nginx needs ports 80 and 443; stop the other web server, or check "
			                     "http_listen and https_listen in frontend.conf, and repeat this command");
	}
	return true;
}

/* nginx may serve the operator's other sites, so it is reloaded instead of restarted. That also renews cert.pem. */
bool webmail_prepare_nginx(struct setup *s, const struct site_program *p, struct fault *why)
{
	if (!write_certificate_servers(s, why) || setup_run(s, SETUP_ARGS("nginx", "-t", "-q"), NULL, why) == NULL)
		return false;
	if (!setup_unit_is(s, "is-active", p->unit))
		return await_web_ports(s, why);
	return setup_unit_start(s, "reload", p->unit, why) && setup_unit_unmark(s, p->unit, why);
}
