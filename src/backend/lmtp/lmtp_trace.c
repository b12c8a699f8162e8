/* lmtp_trace.c - what the client said of itself is written as far as a comment may hold it. */
#include "lmtp_trace.h"

#include <string.h>
#include <time.h>

#include "civil_date.h"
#include "clock.h"
#include "lmtp_command.h"
#include "message_identity.h"
#include "net_address.h"

/* An address literal of RFC 5321 section 4.1.3. */
static void add_address_comment(struct buffer *to, const char *label, struct bytes host)
{
	buffer_addf(to, " (%s[%s%.*s])", label, bytes_find(host, ':') < host.n ? "IPv6:" : "", BYTES_FMT(host));
}

void lmtp_trace_write(struct buffer *to, struct bytes from, const char *helo, const struct conn *c, struct bytes origin,
                      const char *server, bool is_authenticated, bool is_utf8, struct bytes origin_id)
{
	static const char days[][4] = { "Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat" };
	struct bytes peer = net_address_host(bytes_of(conn_peer(c)));
	time_t now = (time_t)clock_wall_s();
	struct tm tm;

	(void)gmtime_r(&now, &tm);
	buffer_add_str(to, "Return-Path: <");
	(void)lmtp_address_write(to, from);
	buffer_add_str(to, ">\r\nReceived: from ");
	for (const char *p = helo; *p != '\0'; p++)
		buffer_add_u8(to, *p > ' ' && *p < 0x7f && *p != '(' && *p != ')' ? (uint8_t)*p : '?');
	add_address_comment(to, "", peer);
	if (origin.n > 0)
		add_address_comment(to, "client ", origin);
	buffer_addf(to, "\r\n\tby %s " BACKEND_COMMENT " with %sLMTP%s%s", server, is_utf8 ? "UTF8" : "",
	            conn_is_tls(c) ? "S" : "", is_authenticated ? "A" : "");
	if (origin_id.n > 0) {
		buffer_add_str(to, "\r\n\tid ");
		buffer_add_hex(to, origin_id);
	}
	buffer_addf(to, ";\r\n\t%s, %d %s %d %02d:%02d:%02d +0000\r\n", days[tm.tm_wday], tm.tm_mday,
	            civil_month_name(tm.tm_mon + 1), tm.tm_year + 1900, tm.tm_hour, tm.tm_min, tm.tm_sec);
}
