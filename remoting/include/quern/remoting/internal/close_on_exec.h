// This header is empty, and keeps its include path valid. Users never include this header.

#ifndef QUERN_REMOTING_INTERNAL_CLOSE_ON_EXEC_H_
#define QUERN_REMOTING_INTERNAL_CLOSE_ON_EXEC_H_

#endif  // QUERN_REMOTING_INTERNAL_CLOSE_ON_EXEC_H_
