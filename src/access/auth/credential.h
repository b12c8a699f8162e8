/* credential.h - the kinds of credentials with which somebody can get access. Pure. */
#ifndef ROOST_AUTH_CREDENTIAL_H
#define ROOST_AUTH_CREDENTIAL_H

#include "bytes.h"

/* ROW(constant, name). The names are stored, and appear in cookies and logs. */
#define CREDENTIAL_ROWS(ROW) \
	ROW(PASSWORD, "password") /* the cluster's; in a cookie, a password from any source */ \
	ROW(FILE_PASSWORD, "file") \
	ROW(SOURCE_PASSWORD, "source") \
	ROW(SASLAUTHD_PASSWORD, "saslauthd") \
	ROW(APP_PASSWORD, "app-password") \
	ROW(SECOND_FACTOR, "second-factor") /* a password, and the factor with the id */ \
	ROW(SINGLE_SIGN_ON, "single-sign-on") \
	ROW(OAUTH_TOKEN, "oauth") \
	ROW(CERTIFICATE, "certificate") \
	ROW(API_TOKEN, "api-token") \
	ROW(FEED_SECRET, "feed") \
	ROW(DEVICE_PASSWORD, "device")

enum credential_kind {
#define ROW(constant, name) CREDENTIAL_##constant,
	CREDENTIAL_ROWS(ROW)
#undef ROW
		CREDENTIAL_KINDS
};

#define CREDENTIAL_ID_MAX 64 /* bytes of text */

const char *credential_name(enum credential_kind kind);
bool credential_by_name(struct bytes name, enum credential_kind *kind_r);

#endif
