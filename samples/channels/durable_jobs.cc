// A durable work queue. A worker is killed with kill -9 in the middle of a job, and another one gets
// that job. A job that always fails becomes a dead letter. The program starts its own nats-server, and
// itself twice as a worker.

#include <quern/channel/durable_queue.h>
#include <quern/channel/hub.h>
#include <quern/channel/jetstream_store.h>
#include <quern/cluster/nats_server.h>
#include <signal.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>
#include <iostream>

using namespace std::chrono_literals;
constexpr auto kDurable = quern::DeliveryMode::kDurable;

struct Job {
  std::string file;
};

int Work(std::string name, std::string url) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);  // a worker of this sample never outlives its parent
  quern::Channels channels;
  channels.SetDurableStore(quern::JetStreamStore({.url = url}).value());
  const auto news = channels.Send<std::string>("news", {.delivery = kDurable}).value();
  const quern::ReceiveOptions options{
      .delivery = kDurable, .visibility = 2s, .retry_delay = 0s, .extend_up_to = 10min};
  const auto jobs = channels.Receive<Job>("jobs", options).value();
  for (const Job& job : jobs) {  // each turn of the loop acknowledges the job before it
    if (job.file == "broken.png") {
      jobs.Nack(absl::DataLossError("it is not an image"));
      continue;
    }
    news.Send(name + " works on " + job.file);
    if (name == "worker 1") pause();  // it hangs until it is killed
  }
  return 0;
}

pid_t StartWorker(std::string name) {
  std::string self = std::filesystem::read_symlink("/proc/self/exe");
  char* arguments[] = {self.data(), name.data(), nullptr};
  pid_t worker = 0;
  if (posix_spawn(&worker, self.c_str(), nullptr, nullptr, arguments, environ) != 0) std::abort();
  return worker;
}

void Kill(pid_t worker) {
  kill(worker, SIGKILL);
  waitpid(worker, nullptr, 0);
}

int Direct(const std::string& url) {
  setenv("JOBS_URL", url.c_str(), 1);  // it has the token, and all users can read a command line
  const auto store = quern::JetStreamStore({.url = url}).value();
  quern::Channels channels;
  channels.SetDurableStore(store);
  const auto news = channels.Receive<std::string>("news", {.delivery = kDurable}).value();
  const auto jobs = channels.Send<Job>("jobs", {.delivery = kDurable}).value();
  for (const char* file : {"cat.png", "broken.png"}) {
    std::cout << file << " is " << jobs.Send(Job{file}).outcome() << "\n";
  }

  const pid_t first = StartWorker("worker 1");
  std::cout << news.Receive(30s).value() << "\n";
  Kill(first);
  std::cout << "worker 1 was killed\n";
  const pid_t second = StartWorker("worker 2");
  std::cout << news.Receive(30s).value() << "\n";

  const quern::DurableQueue<Job> queue(store, "jobs");
  while (queue.Depth().value().jobs > 0) (void)news.Receive(20ms);
  const auto letters = queue.DeadLetters().value();
  for (const auto& dead : letters) {
    std::cout << dead.value->file << " is a dead letter: " << dead.reason << "\n";
  }
  Kill(second);
  return 0;
}

int main(int count, char** arguments) {
  if (count == 2) return Work(arguments[1], std::getenv("JOBS_URL"));
  std::string folder = std::filesystem::temp_directory_path() / "durable-jobs-XXXXXX";
  if (mkdtemp(folder.data()) == nullptr) return 1;
  const auto server = quern::cluster::NatsServer::Start({.data_folder = folder});
  int result = 1;
  if (server.ok()) {
    result = Direct((*server)->url());
    (*server)->Stop();
  } else {
    std::cerr << server.status() << "\n";
  }
  std::filesystem::remove_all(folder);
  return result;
}
