"""Transcribes recordings/NAME to transcripts/NAME.txt."""

import argparse
from pathlib import Path

import av
import numpy as np
import torch
from numpy.typing import NDArray
from transformers import logging, pipeline

MODEL = "openai/whisper-tiny"
SAMPLE_RATE_HZ = 16_000


def read_audio(path: Path) -> NDArray[np.float32]:
    """Decodes any format that FFmpeg knows to the mono samples that Whisper expects."""
    resampler = av.AudioResampler(format="flt", layout="mono", rate=SAMPLE_RATE_HZ)
    frames = []
    with av.open(str(path)) as container:
        for frame in container.decode(audio=0):
            frames += resampler.resample(frame)
    # The resampler holds the last samples back until it is flushed.
    frames += resampler.resample(None)
    return np.concatenate([frame.to_ndarray()[0] for frame in frames])


def transcribe(samples: NDArray[np.float32]) -> str:
    device = "cuda" if torch.cuda.is_available() else "cpu"
    recognize = pipeline("automatic-speech-recognition", MODEL, device=device)
    # Whisper takes 30 seconds at a time, and needs timestamps to know where to continue.
    result = recognize(samples, return_timestamps=True, generate_kwargs={"num_beams": 1})
    return str(result["text"]).strip()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("recording", type=Path)
    recording = parser.parse_args().recording
    logging.set_verbosity_error()
    logging.disable_progress_bar()

    # The extension stays in the name, so that talk.mp3 and talk.wav get a transcript each.
    transcript = Path("transcripts", f"{recording.relative_to('recordings')}.txt")
    text = transcribe(read_audio(recording))
    transcript.parent.mkdir(parents=True, exist_ok=True)
    transcript.write_text(text + "\n", encoding="utf-8")
    print(transcript)


if __name__ == "__main__":
    main()
