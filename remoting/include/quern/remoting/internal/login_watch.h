// This header is empty, and keeps its include path valid. Users never include this header.

#ifndef QUERN_REMOTING_INTERNAL_LOGIN_WATCH_H_
#define QUERN_REMOTING_INTERNAL_LOGIN_WATCH_H_

#endif  // QUERN_REMOTING_INTERNAL_LOGIN_WATCH_H_
