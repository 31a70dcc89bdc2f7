// MPI's C++ bindings, whose callbacks MPICH's family calls through private functions of its libmpi.
// Each rank prints lines.
#include <mpi.h>

#include <cstdio>

namespace
{

int deleted;
int errors;

void add(const void *in, void *inout, int count, const MPI::Datatype &type)
{
    for (int i = 0; i < count; i++) {
        static_cast<int *>(inout)[i] += static_cast<const int *>(in)[i] * type.Get_size();
    }
}

template <typename Object> int copy_next(const Object &, int, void *, void *value, void *copy, bool &flag)
{
    *static_cast<int **>(copy) = static_cast<int *>(value) + 1;
    flag = true;
    return MPI::SUCCESS;
}

template <typename Object> int note_deleted(Object &, int, void *value, void *)
{
    deleted += *static_cast<int *>(value);
    return MPI::SUCCESS;
}

void note_error(MPI::Comm &comm, int *code, ...)
{
    errors += MPI::Get_error_class(*code) == MPI::ERR_RANK ? comm.Get_size() : 100;
}

void note_window_error(MPI::Win &, int *code, ...)
{
    errors += MPI::Get_error_class(*code) == MPI::ERR_RANK ? 1 : 100;
}

} // namespace

int main()
{
    static int values[] = {1, 20};
    int *found = nullptr;

    MPI::Init();
    const int rank = MPI::COMM_WORLD.Get_rank();
    const int ranks = MPI::COMM_WORLD.Get_size();

    MPI::Op op;
    int sum = 3;
    op.Init(add, false);
    op.Reduce_local(&values[1], &sum, 1, MPI::INT);
    op.Free();
    std::printf("%d operation %d\n", rank, sum);

    int key = MPI::Comm::Create_keyval(copy_next<MPI::Comm>, note_deleted<MPI::Comm>, nullptr);
    MPI::COMM_WORLD.Set_attr(key, values);
    MPI::Intracomm copy = MPI::COMM_WORLD.Dup();
    copy.Get_attr(key, &found);
    copy.Delete_attr(key);
    MPI::COMM_WORLD.Delete_attr(key); // MPICH would copy it for the window
    std::printf("%d communicator %d %d\n", rank, *found, deleted);

    key = MPI::Datatype::Create_keyval(copy_next<MPI::Datatype>, note_deleted<MPI::Datatype>, nullptr);
    MPI::Datatype pair = MPI::INT.Create_contiguous(2);
    pair.Set_attr(key, values);
    pair.Dup().Free();
    pair.Free();
    std::printf("%d datatype %d\n", rank, deleted);

    key = MPI::Win::Create_keyval(copy_next<MPI::Win>, note_deleted<MPI::Win>, nullptr);
    MPI::Win window = MPI::Win::Create(values, sizeof values, 1, MPI::INFO_NULL, MPI::COMM_WORLD);
    window.Set_attr(key, values);
    window.Set_errhandler(MPI::Win::Create_errhandler(note_window_error));
    for (int i = 0; i < 3; i++) {
        window.Lock(MPI::LOCK_SHARED, ranks, 0);
    }
    window.Free();
    std::printf("%d window %d %d\n", rank, deleted, errors);

    copy.Set_errhandler(MPI::Comm::Create_errhandler(note_error));
    copy.Send(values, 1, MPI::INT, ranks, 0);
    std::printf("%d handler %d\n", rank, errors);

    copy.Set_errhandler(MPI::ERRORS_THROW_EXCEPTIONS);
    try {
        copy.Send(values, 1, MPI::INT, ranks, 0);
    } catch (MPI::Exception &exception) {
        std::printf("%d exception %d\n", rank, exception.Get_error_class() == MPI::ERR_RANK);
    }
    std::fflush(stdout);
    MPI::Finalize();
}
