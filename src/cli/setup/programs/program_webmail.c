/* program_webmail.c - what PHP and nginx need besides their files. */
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "clock.h"
#include "file.h"
#include "rotation.h"
#include "site_programs.h"
#include "site_setup.h"

#define PHP_VARIABLE "@PHP@"
#define PHP_FPM_PATH "/usr/sbin/php-fpm"
#define WEBMAIL_PEER_PORT "2582"
#define WEBMAIL_CARRIED_MARK INSTALLED_DIR "/.setup/webmail-carried"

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
	return !setup_exists(SETUP_PUBLIC_DIR) || site_public_run(s, "--nginx", why) != NULL;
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
	return setup_unit_refresh(s, "reload", p->unit, why) && setup_unit_unmark(s, p->unit, why);
}

/* The users' settings are signed with the key, so a lost one must not be replaced unnoticed. */
bool webmail_provide_key(struct setup *s, struct fault *why)
{
	bool is_in_use = false;
	const char *key;

	if (!webmail_is_planned(s))
		return true;
	for (size_t i = 0; i < s->frontends.count; i++)
		is_in_use |= setup_exists(
			arena_printf(&s->arena, "%s/hosts/%s/" WEBMAIL_KEY_FILE, s->dir, s->frontends.at[i]));
	if (!setup_provide_password(s, WEBMAIL_KEY, is_in_use, why) ||
	    (key = setup_password(s, WEBMAIL_KEY, why)) == NULL)
		return false;
	while (ascii_is_alnum((uint8_t)*key) || *key == ' ')
		key++;
	return *key == '\0' ||
	       fault_set(why, FAULT_OPERATOR,
	                 "%s/passwords/" WEBMAIL_KEY " may have only letters and digits, and spaces between keys",
	                 s->dir);
}

static const char *first_webmail_key(struct setup *s, const char *keys)
{
	return arena_str(&s->arena, bytes_sub(bytes_of(keys), 0, bytes_find(bytes_of(keys), ' ')));
}

/* As a regular expression. Former keys only verify stored settings, but hosts change to a new one in turn. */
static const char *accepted_peer_keys(struct setup *s)
{
	const char *own = first_webmail_key(s, setup_password(s, WEBMAIL_KEY, NULL));
	const char *second = first_webmail_key(s, rotation_second_value(s, WEBMAIL_KEY));

	return second[0] != '\0' ? arena_printf(&s->arena, "%s|%s", own, second) : own;
}

/* A browser's cookie refers to a host by the name of its frontend, which never changes. */
const char *webmail_variable(struct setup *s, struct bytes name, const char *host)
{
	const char *own = "", *peers = "";

	if (!bytes_starts(name, BYTES_LIT("WEBMAIL_")))
		return NULL;
	if (bytes_equal_str(name, "WEBMAIL_KEYS"))
		return setup_password(s, WEBMAIL_KEY, NULL); /* webmail_provide_key() has checked it */
	if (bytes_equal_str(name, "WEBMAIL_KEY"))
		return first_webmail_key(s, setup_password(s, WEBMAIL_KEY, NULL));
	if (bytes_equal_str(name, "WEBMAIL_PEER_KEYS"))
		return accepted_peer_keys(s);
	if (bytes_equal_str(name, "WEBMAIL_PEER_PORT"))
		return WEBMAIL_PEER_PORT;
	if (bytes_equal_str(name, "WEBMAIL_PEER_SERVER"))
		return s->frontends.count > 1 ? setup_template(s, "nginx-peers.settings", host, NULL) : "";
	for (size_t i = 0; i < s->frontends.count; i++) {
		if (strcmp(s->frontends.at[i], host) == 0)
			own = setup_frontend_name(s, host);
		else
			peers = arena_printf(&s->arena, "%s    %s %s:" WEBMAIL_PEER_PORT ";\n", peers,
			                     setup_frontend_name(s, s->frontends.at[i]),
			                     setup_bracketed(s, s->frontends.at[i]));
	}
	return bytes_equal_str(name, "WEBMAIL_HOST") ? own : bytes_equal_str(name, "WEBMAIL_PEERS") ? peers : NULL;
}

/* The script has the commands' password, and www-data can write its input, so it is not run again after a success. */
void webmail_carry_over(struct setup *s, const struct setup_folder *f)
{
	const char *output;
	struct fault why;

	if (setup_folder_find(f, WEBMAIL_KEY_FILE) == NULL || setup_exists(WEBMAIL_CARRIED_MARK))
		return;
	output = setup_run(s,
	                   SETUP_ARGS("php", WEBMAIL_PLUGIN_DIR "carry-over.php",
	                              arena_printf(&s->arena, "/proc/%d/exe", (int)getpid())),
	                   NULL, &why);
	if (output != NULL && output[0] != '\0')
		(void)printf("%s\n", output);
	if (output == NULL || !file_replace(WEBMAIL_CARRIED_MARK, BYTES_NONE, 0600, &why))
		(void)printf("warning: some of webmail's contacts and settings are still only on this host. They are "
		             "carried over when their users log in here, or when you repeat this command. %s\n",
		             why.what);
}
