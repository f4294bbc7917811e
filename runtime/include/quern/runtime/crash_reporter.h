// The crash reporter says in which actor a program has died of a signal. A core file alone does not
// show actors, and recursion that overflows a handler's stack looks like any other fault.
//
//   quern: SIGSEGV on worker 1 in actor "parser" (ParserActor), handling Parse
//   quern: stack overflow: the handler's stack has 8192 KiB; bound the recursion, ..
//
// Each System reports crashes in its handlers (SystemOptions::crash_reporter) if the program has no
// signal handler of its own; one that it installs later replaces this one. Then the program dies of
// the same signal, with the same core. A ClusterNode first stores which grain has crashed
// (docs/operate/quarantine.md). InstallCrashReporter() covers all threads, also if the
// program has a signal handler already:
//
//   int main() {
//     quern::InstallCrashReporter();
//     quern::System system("shop");
//     return system.RunUntilSignal().ok() ? 0 : 1;
//   }

#ifndef QUERN_RUNTIME_CRASH_REPORTER_H_
#define QUERN_RUNTIME_CRASH_REPORTER_H_

namespace quern {

// Reports SIGSEGV, SIGBUS, SIGILL, SIGFPE and SIGABRT on any thread, then passes each on to the
// previous handler, which must not recover from them. A stack overflow is reported only on workers,
// in offloaded functions and on the calling thread. Further calls do nothing. Thread-safe.
void InstallCrashReporter();

}  // namespace quern

#endif  // QUERN_RUNTIME_CRASH_REPORTER_H_
